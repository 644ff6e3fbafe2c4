//! What is special about PostgreSQL. What it shares with other stores is tested with them.

mod contention;
mod doctor;
mod failover;
mod fence;
mod init;
mod limits;
mod login;
mod maintenance;
mod patroni;
mod pools;
mod promises;
mod queue;
mod session_lock;
mod wrong_servers;
