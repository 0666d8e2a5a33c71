#!/usr/bin/env bash
# Downloads Debian's valgrind for arm64, against which build.mjs links the arm64 profiling tool. It cannot be installed
# beside the host's valgrind, so it is only unpacked. apt keeps its package lists in a separate directory.
set -euo pipefail
target=${XDG_CACHE_HOME:-$HOME/.cache}/fsched/valgrind-arm64
if [ -e "$target/usr/bin/valgrind" ]; then exit; fi

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
mkdir -p "$scratch/lists/partial" "$scratch/archives/partial" "$(dirname "$target")"
touch "$scratch/status"
cat >"$scratch/apt.conf" <<END
Dir::State "$scratch";
Dir::State::status "$scratch/status";
Dir::Cache "$scratch";
APT::Architecture "arm64";
APT::Architectures { "arm64"; };
APT::Sandbox::User "";
END
export APT_CONFIG=$scratch/apt.conf
cd "$scratch"
apt-get update -q
apt-get download valgrind
dpkg-deb -x valgrind_*.deb unpacked
rm -rf "$target"
mv unpacked "$target"
