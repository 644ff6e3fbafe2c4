//! The settings for a member of a MySQL replication group.
//!
//! The group refuses two writes of one row, so it excludes two holders of one slot by itself. That
//! is not enough in two cases. A member that is behind does not show the other slots of a key as
//! they are. And a member that has restarted accepts any write until it has joined its group.

/// What a packet needs of a member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum GroupNeed {
    #[default]
    Nothing,
    /// It has to be online. It may be behind, because a write must not wait.
    Online,
    /// It also has to apply all earlier commits of the group before each statement.
    Latest,
}

/// Whether a server belongs to a group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Group {
    /// The assumption until a server objects: it does not.
    #[default]
    Unlikely,
    Member,
    /// The server cannot say, or is too old for the settings of a member.
    Unsupported,
}

/// Part of the error to the settings from a member, which needs [`Group::Member`].
pub(super) const HAS_GROUP: &str = "THE_SETTINGS_OF_A_GROUP";

/// Naming the plugin's variable would be an error on a server without it. The table takes a
/// millisecond to read, which a server without GTIDs is spared.
const IS_MEMBER: &str = "@@global.gtid_mode='ON' AND EXISTS (SELECT 1 FROM \
    performance_schema.global_variables WHERE VARIABLE_NAME='group_replication_group_name' AND \
    VARIABLE_VALUE<>'')";

/// Needs no privilege, and fails with error 1123 on a member that is not online.
const ONLINE_CHECK: &str = "group_replication_get_communication_protocol()";

/// Adds waiting before a statement to the server's own level.
const WAITING_LEVEL: &str = "IF(@@global.group_replication_consistency LIKE '%AFTER',\
    'BEFORE_AND_AFTER','BEFORE')";

impl Group {
    /// Returns the value for `sql_mode`, which is `mode` unless the packet has to fail there, and
    /// further settings. Asking first would cost every other MySQL a round trip.
    pub(super) fn settings(self, need: GroupNeed, mode: String) -> (String, String) {
        let level = |value| format!(", group_replication_consistency={value}");
        let if_online = || format!("IF({ONLINE_CHECK} IS NULL,'{HAS_GROUP}',{mode})");
        // MariaDB skips the comment.
        let unless =
            |condition: &str| format!("IF(0 /*!80016 OR {condition} */,'{HAS_GROUP}',{mode})");
        match (self, need) {
            (Self::Unsupported, _) | (Self::Unlikely, GroupNeed::Nothing) => (mode, String::new()),
            // A read-only server refuses the write itself, and callers know that error.
            (Self::Unlikely, GroupNeed::Online) => (
                unless(&format!("NOT @@global.super_read_only AND {IS_MEMBER}")),
                String::new(),
            ),
            (Self::Unlikely, GroupNeed::Latest) => (unless(IS_MEMBER), String::new()),
            (Self::Member, GroupNeed::Nothing) => (mode, level("DEFAULT")),
            (Self::Member, GroupNeed::Online) => (if_online(), level("DEFAULT")),
            (Self::Member, GroupNeed::Latest) => (if_online(), level(WAITING_LEVEL)),
        }
    }
}
