//! After an outage or a restore of the store, the five minutes for which a service may be down
//! begin again, because it could not have been running meanwhile.

use serde::{Deserialize, Serialize};

use crate::records::Service;
use crate::system::moment::StoreTime;

/// What this host has last seen of a service.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(in crate::alert) struct SeenService {
    confirmed_at: StoreTime,
    /// When this host last found that the service's record had gone back in time.
    pub restore_noticed: Option<StoreTime>,
}

impl SeenService {
    /// Returns what to remember of a service now.
    pub(in crate::alert) fn updated(before: Self, service: &Service) -> Self {
        let confirmed_at = service.confirmed_at();
        let restore_noticed = if confirmed_at < before.confirmed_at {
            Some(service.now)
        } else {
            before.restore_noticed
        };

        Self {
            confirmed_at,
            restore_noticed,
        }
    }
}
