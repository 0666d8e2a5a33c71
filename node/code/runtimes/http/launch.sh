#!/bin/sh
# Under its own name, this runs a command after the project's .profile, as Heroku does. Under the name of a package
# manager, it runs that manager's commands in the environment that is already installed.
name=${0##*/}

case $name in
launch.sh)
  for file in .profile.d/*.sh .profile; do
    [ -f "$file" ] || continue
    # Such files are written for bash, and for a HOME that is the application's directory. They may change the
    # positional parameters, so variables hold the command.
    exec "$(command -v bash || echo /bin/sh)" -c 'fsched_home=$HOME HOME=$PWD fsched_path=$PATH fsched_reader=$1
      shift
      fsched_command=exec
      while [ $# -gt 0 ]; do
        eval "fsched_$#=\$1"
        fsched_command="$fsched_command \"\$fsched_$#\""
        shift
      done
      if [ -n "$BASH_VERSION" ]; then
        shopt -s expand_aliases
        alias {.,source}="builtin . $(printf %q "$fsched_reader") \$# \"\$@\""
      fi
      for fsched_file in .profile.d/*.sh .profile; do
        [ -f "$fsched_file" ] || continue
        set -- 0 "./$fsched_file"
        \. "$fsched_reader"
      done
      HOME=$fsched_home
      unset fsched_file fsched_count fsched_source fsched_text
      eval "$fsched_command"' sh "${0%/*}/source-text.sh" "$@"
  done
  exec "$@"
  ;;
pnpm | yarn)
  script=$(NODE_OPTIONS='' node "$(dirname "$(readlink "$0")")/package-script-program.cjs" "$name" "$@") || exit
  [ -z "$script" ] || exec /bin/sh -c "$script"
  ;;
*)
  # A subshell tries the words, so that the real program can still get them unchanged.
  skipped=$(
    count=1
    case $1 in
    install | sync) echo all && exit ;;
    run) shift ;;
    *) exit ;;
    esac
    while :; do
      case $1 in
      --) count=$((count + 1)) && break ;;
      --frozen | --locked | --no-sync | --no-dev | --active | --offline | --no-cache | --quiet | -q) ;;
      -m | --module) break ;;
      -* | '') exit ;;
      *) break ;;
      esac
      count=$((count + 1))
      shift
    done
    echo "$count"
  )
  [ "$skipped" != all ] || exit 0
  if [ -n "$skipped" ]; then
    shift "$skipped"
    case $1 in
    --module) shift && exec python -m "$@" ;;
    -m | *.py) exec python "$@" ;;
    *) exec "$@" ;;
    esac
  fi
  ;;
esac

words=$*
IFS=:
for directory in $PATH; do
  [ ! -x "$directory/$name" ] || [ "$directory/$name" -ef "$0" ] || exec "$directory/$name" "$@"
done
echo "fsched: \"$name $words\" is not available. The packages are installed, so run their commands directly." >&2
exit 127
