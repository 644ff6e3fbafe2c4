//! Imitations of a kernel that is slow to list processes, has no `children` files, refuses a
//! system call, or does not run a process. They are in C, because Rust needs a C compiler anyway.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;

use super::dblock::Dblock;
use super::process::Process;
use super::running::Running;
use super::skip::skipped;
use super::{cleanup, wait};

/// A library for `LD_PRELOAD`. Each listing of processes opens a folder in `/proc`.
const LISTING: &str = r#"
#define _GNU_SOURCE
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static void stall(const char *flag) {
    for (int i = 0; i < 12000 && !access(flag, F_OK); i++) {
        mkdir(getenv("TEST_STALLED"), 0700);
        usleep(10000);
    }
}

DIR *opendir(const char *path) {
    if (getenv("TEST_STALL") && !strncmp(path, "/proc", 5)) stall(getenv("TEST_STALL"));
    DIR *(*real)(const char *) = dlsym(RTLD_NEXT, "opendir");
    return real(path);
}

int open64(const char *path, int flags, ...) {
    const char *name = strrchr(path, '/');
    if (getenv("TEST_STALL") && !strncmp(path, "/proc/", 6) && !strcmp(name, "/stat")) {
        char flag[4096];
        snprintf(flag, sizeof flag, "%s-at-%d", getenv("TEST_STALL"), atoi(path + 6));
        stall(flag);
    }
    if (getenv("TEST_NO_CHILDREN") && name && !strcmp(name, "/children")) {
        errno = ENOENT;
        return -1;
    }
    va_list rest;
    va_start(rest, flags);
    int mode = va_arg(rest, int);
    va_end(rest);
    return openat(AT_FDCWD, path, flags, mode);
}
"#;

/// `refuse NUMBER ARGUMENT BITS PROGRAM...` makes a system call fail with EINVAL if the argument with
/// that index has all of these bits.
const REFUSE: &str = r#"
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <unistd.h>

int main(int count, char **words) {
    unsigned number = atol(words[1]), index = atol(words[2]), bits = atol(words[3]);
    struct sock_filter steps[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, number, 0, 4),
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, args) + 8 * index),
        BPF_STMT(BPF_ALU | BPF_AND | BPF_K, bits),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, bits, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EINVAL),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    struct sock_fprog filter = {sizeof steps / sizeof *steps, steps};
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) || prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter))
        return 125;
    execvp(words[4], words + 4);
    return 127;
}
"#;

/// `freeze PID` stops every thread of a process as a debugger does, so that SIGCONT has no effect.
/// It prints `frozen` or `denied`, and ends when the process does.
const FREEZE: &str = r#"
#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ptrace.h>
#include <sys/wait.h>
#include <unistd.h>

int main(int count, char **words) {
    char tasks[64];
    snprintf(tasks, sizeof tasks, "/proc/%s/task", words[1]);
    DIR *folder = opendir(tasks);
    alarm(120);
    for (struct dirent *task; folder && (task = readdir(folder));) {
        pid_t thread = atoi(task->d_name);
        if (!thread) continue;
        if (ptrace(PTRACE_SEIZE, thread, 0, 0)) return puts("denied") < 0;
        if (ptrace(PTRACE_INTERRUPT, thread, 0, 0) || waitpid(thread, 0, __WALL) < 0) return 1;
    }
    puts("frozen");
    fflush(stdout);
    while (waitpid(-1, 0, __WALL) > 0) {}
}
"#;

/// Compiles a source into `output`.
pub(crate) fn compile(source: &str, options: &[&str], output: &Path) {
    let file = output.with_extension("c");
    fs::write(&file, source).expect("the source can be written");
    let mut compiler = Command::new("cc");
    let compiled = compiler
        .arg("-o")
        .args([output, &file])
        .args(options)
        .output();
    let compiled = compiled.expect("there is a C compiler");
    assert!(compiled.status.success(), "{compiled:?}");
}

/// Whether the kernel lists the children of each thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ChildrenFiles {
    Present,
    Missing,
}

/// Controls the listings of a dynamically linked dblock.
#[derive(Debug)]
pub(crate) struct Listings {
    folder: TempDir,
    children: ChildrenFiles,
}

impl Listings {
    pub(crate) fn new(children: ChildrenFiles) -> Self {
        let folder = cleanup::directory();
        let library = folder.path().join("listing.so");
        compile(LISTING, &["-shared", "-fPIC", "-ldl"], &library);
        Self { folder, children }
    }

    pub(crate) fn of(&self, call: Dblock) -> Dblock {
        let call = call
            .env("LD_PRELOAD", self.file("listing.so"))
            .env("TEST_STALL", self.file("stall"))
            .env("TEST_STALLED", self.file("stalled"));
        match self.children {
            ChildrenFiles::Present => call,
            ChildrenFiles::Missing => call.env("TEST_NO_CHILDREN", "1"),
        }
    }

    /// Makes each listing hang until [`Self::resume`], or for two minutes.
    pub(crate) fn stall(&self) {
        fs::write(self.file("stall"), "").expect("a file");
    }

    /// Makes each listing hang when it gets to `process`, until [`Self::resume_at`].
    pub(crate) fn stall_at(&self, process: Process) {
        fs::write(self.file(&format!("stall-at-{}", process.pid())), "").expect("a file");
    }

    pub(crate) fn resume_at(&self, process: Process) {
        let flag = self.file(&format!("stall-at-{}", process.pid()));
        fs::remove_file(flag).expect("the listings hang");
    }

    #[track_caller]
    pub(crate) fn wait_until_stalled(&self) {
        wait::until("a listing to hang", || {
            wait::check(self.file("stalled").exists(), String::new())
        });
    }

    pub(crate) fn resume(&self) {
        fs::remove_file(self.file("stall")).expect("the listings hang");
    }

    fn file(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }
}

/// Returns the start of a shell command under which a system call fails with EINVAL, if its argument
/// with that index has all of these bits.
pub(crate) fn refusing(folder: &Path, call: i64, argument: u8, bits: i32) -> String {
    let program = folder.join("refuse");
    if !program.exists() {
        compile(REFUSE, &[], &program);
    }
    format!("'{}' {call} {argument} {bits}", program.display())
}

/// Freezes a process until the returned debugger, which is compiled into `program`, is dropped.
/// Reports the test as skipped if ptrace(2) is denied.
pub(crate) fn freeze(process: Process, program: &Path) -> Option<Running> {
    compile(FREEZE, &[], program);
    let debugger = Dblock::program(program).arg(process.pid().to_string());
    let mut debugger = debugger.start();

    if debugger.lines(1) == ["denied"] {
        skipped("ptrace is denied");
        return None;
    }
    Some(debugger)
}
