#!/bin/sh
# Runs as root in the virtual machine, which powers off afterwards.
set -e
trap 'journalctl --no-pager >/mnt/journal.log' EXIT
dpkg --install /mnt/fsched_*.deb >/dev/null
# In its own session, so that the journal is saved even if a signal ends the tests' process group.
setsid --wait python3 -B /mnt/main.py
touch /mnt/passed
