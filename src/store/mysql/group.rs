//! The settings for a member of a MySQL replication group.
//!
//! The group rejects conflicting writes to one row, which already prevents two holders of one slot.
//! That is not enough in two cases: a lagging member returns stale rows for a key's other slots,
//! and a restarted member accepts any write until it has rejoined its group.

/// What a packet needs of a member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum GroupNeed {
    #[default]
    Nothing,
    /// The member has to be online. It may lag, because a write must not wait.
    Online,
    /// The member has to be online, and apply the group's earlier commits before each statement.
    Latest,
}

/// Whether a server belongs to a group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum GroupMembership {
    /// The server is assumed to be in no group, until it rejects the session settings.
    #[default]
    Unlikely,
    Member,
    /// The server cannot say, or is too old for the settings of a member.
    Unsupported,
}

/// Marks the error with which a member rejects the session settings. Retry with [`GroupMembership::Member`].
pub(super) const HAS_GROUP: &str = "THE_SETTINGS_OF_A_GROUP";

/// The condition for a group member. It queries a table, because naming the plugin's variable is an
/// error without the plugin. The query takes a millisecond, so a server without GTIDs skips it.
const IS_MEMBER: &str = "@@global.gtid_mode='ON' AND EXISTS (SELECT 1 FROM \
    performance_schema.global_variables WHERE VARIABLE_NAME='group_replication_group_name' AND \
    VARIABLE_VALUE<>'')";

/// Needs no privilege, and fails with error 1123 on a member that is not online.
const ONLINE_CHECK: &str = "group_replication_get_communication_protocol()";

/// The server's consistency level plus `BEFORE`, so that a statement waits for earlier commits.
const WAITING_LEVEL: &str = "IF(@@global.group_replication_consistency LIKE '%AFTER',\
    'BEFORE_AND_AFTER','BEFORE')";

impl GroupMembership {
    /// Returns the expression for `sql_mode`, and further settings. The expression yields `mode`,
    /// or fails to abort the packet. A separate query would cost servers without a group a round
    /// trip.
    pub(super) fn sql_mode_and_settings(self, need: GroupNeed, mode: String) -> (String, String) {
        (
            self.sql_mode_with_group_check(need, mode),
            self.consistency_setting(need),
        )
    }

    fn sql_mode_with_group_check(self, need: GroupNeed, mode: String) -> String {
        match (self, need) {
            (Self::Unsupported, _) | (_, GroupNeed::Nothing) => mode,
            // A read-only server refuses the write itself, and callers know that error.
            (Self::Unlikely, GroupNeed::Online) => {
                let is_writable_member = format!("NOT @@global.super_read_only AND {IS_MEMBER}");
                sql_mode_failing_if(&mode, &is_writable_member)
            }
            (Self::Unlikely, GroupNeed::Latest) => sql_mode_failing_if(&mode, IS_MEMBER),
            (Self::Member, GroupNeed::Online | GroupNeed::Latest) => {
                format!("IF({ONLINE_CHECK} IS NULL,'{HAS_GROUP}',{mode})")
            }
        }
    }

    fn consistency_setting(self, need: GroupNeed) -> String {
        if self != Self::Member {
            return String::new();
        }
        let level = match need {
            GroupNeed::Nothing | GroupNeed::Online => "DEFAULT",
            GroupNeed::Latest => WAITING_LEVEL,
        };
        format!(", group_replication_consistency={level}")
    }
}

/// Yields `mode`, or the invalid mode [`HAS_GROUP`] if `condition` holds.
/// MariaDB skips the comment.
fn sql_mode_failing_if(mode: &str, condition: &str) -> String {
    format!("IF(0 /*!80016 OR {condition} */,'{HAS_GROUP}',{mode})")
}
