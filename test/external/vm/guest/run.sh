#!/bin/sh
# Runs as root in the virtual machine, which powers off afterwards.
set -e
trap 'journalctl --no-pager >/mnt/journal.log' EXIT
dpkg --install /mnt/fsched_*.deb >/dev/null
python3 -B /mnt/main.py
touch /mnt/passed
