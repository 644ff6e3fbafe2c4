name: dblock
description: Installs dblock, and can hold a lock to the end of the job. Linux only.
inputs:
  key:
    description: The lock to hold, in the store that DBLOCK_URL names. Without it, dblock is only installed.
  wait:
    description: How long to wait for the lock; 0 fails at once if it is busy.
    default: 1h
  ttl:
    description: The length of the lease, which is renewed in the background. By default, dblock's own.
  version:
    description: The release to install, or "installed" for the dblock in PATH. By default, that of this action.
  releases:
    description: The URL under which each release has a folder, such as v1.2.3. By default, that of this repository.
  job-status:
    description: Not to be set. It is how the post step learns whether the job has succeeded.
    default: ${{ job.status }}
outputs:
  owner:
    description: The owner id, for dblock check.
  token:
    description: The fencing token.
runs:
  using: node24
  main: main.js
  post: post.js
