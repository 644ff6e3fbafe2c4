//! What dblock needs of the kernel. Old kernels, sandboxes and imitations of Linux lack some of it.

use nix::errno::Errno;
use nix::fcntl::{FcntlArg, SealFlag, fcntl};
use nix::sys::eventfd::{EfdFlags, EventFd};
use nix::sys::memfd::{MFdFlags, memfd_create};
use nix::sys::prctl;
use nix::sys::signal::SigSet;
use nix::sys::signalfd::{SfdFlags, SignalFd};
use nix::sys::socket::{AddressFamily, SockFlag, SockType, socketpair};
use nix::time::{ClockId, clock_gettime};

use super::clock::Timer;
use super::processes;

/// A system call that the kernel, or a filter in front of it, has refused.
#[derive(Debug, thiserror::Error)]
#[error("the kernel rejected {call} ({errno:?}), which dblock uses to {purpose}")]
pub(crate) struct RefusedCall {
    call: &'static str,
    purpose: &'static str,
    errno: Errno,
}

struct RequiredCall {
    call: &'static str,
    purpose: &'static str,
    /// Makes the call, and changes nothing.
    probe: fn() -> nix::Result<()>,
}

/// What every holder of a lease needs.
const FOR_A_LEASE: [RequiredCall; 3] = [
    RequiredCall {
        call: "clock_gettime(CLOCK_BOOTTIME)",
        purpose: "measure the time left on a lease",
        probe: || clock_gettime(ClockId::CLOCK_BOOTTIME).map(drop),
    },
    RequiredCall {
        call: "a timerfd on CLOCK_BOOTTIME",
        purpose: "measure the time left on a lease",
        probe: || Timer::new()?.set(None),
    },
    RequiredCall {
        call: "eventfd",
        purpose: "wait for the store",
        probe: || EventFd::from_flags(EfdFlags::EFD_CLOEXEC).map(drop),
    },
];

/// What a job needs in addition to `FOR_A_LEASE`.
const FOR_A_JOB: [RequiredCall; 5] = [
    RequiredCall {
        call: "prctl(PR_SET_CHILD_SUBREAPER)",
        purpose: "keep track of a job's processes",
        probe: || prctl::set_child_subreaper(prctl::get_child_subreaper().unwrap_or(false)),
    },
    RequiredCall {
        call: "waitid",
        purpose: "detect when a job ends",
        probe: processes::check_waitid_support,
    },
    RequiredCall {
        call: "signalfd",
        purpose: "detect when a job ends",
        probe: || SignalFd::with_flags(&SigSet::empty(), SfdFlags::SFD_CLOEXEC).map(drop),
    },
    RequiredCall {
        call: "socketpair(SOCK_SEQPACKET)",
        purpose: "communicate with a job's guard process",
        probe: || {
            let flags = SockFlag::SOCK_CLOEXEC;
            socketpair(AddressFamily::Unix, SockType::SeqPacket, None, flags).map(drop)
        },
    },
    RequiredCall {
        call: "a sealed memfd",
        purpose: "share the state of the lease with a job",
        probe: || {
            let file = memfd_create(
                c"probe",
                MFdFlags::MFD_CLOEXEC | MFdFlags::MFD_ALLOW_SEALING,
            )?;
            fcntl(file, FcntlArg::F_ADD_SEALS(SealFlag::F_SEAL_WRITE)).map(drop)
        },
    },
];

/// Checks that a lease can be held on this kernel.
pub(crate) fn check_lease_syscalls() -> Result<(), RefusedCall> {
    FOR_A_LEASE.iter().try_for_each(RequiredCall::check)
}

/// Checks that a job can run under a lease on this kernel.
pub(crate) fn check_job_syscalls() -> Result<(), RefusedCall> {
    check_lease_syscalls()?;
    FOR_A_JOB.iter().try_for_each(RequiredCall::check)
}

impl RequiredCall {
    fn check(&self) -> Result<(), RefusedCall> {
        match (self.probe)() {
            // A shortage is not the kernel's fault, and the real call will report it.
            Ok(()) | Err(Errno::EMFILE | Errno::ENFILE | Errno::ENOMEM | Errno::ENOBUFS) => Ok(()),
            Err(errno) => Err(RefusedCall {
                call: self.call,
                purpose: self.purpose,
                errno,
            }),
        }
    }
}
