# Sources a file without what an editor has added to it. A shell would take a byte order mark for a part of the
# first command, keep a carriage return in every value, and refuse UTF-16.
#
# This is a sourced file and no function, because a function would end the variables that the file sets with `declare`.
# The arguments are the number of the caller's own arguments, those arguments, the file, and the file's arguments. A
# file without arguments gets the caller's.
fsched_count=$1
shift
eval "fsched_source=\${$((fsched_count + 1))-}"
if [ $# -gt $((fsched_count + 1)) ]; then
  shift $((fsched_count + 1))
elif [ "$fsched_count" = 0 ]; then
  set --
else
  eval 'set -- "${@:1:fsched_count}"'
fi
if fsched_text=$(
  [ -f "$fsched_source" ] || exit
  export LC_ALL=C PATH="${fsched_path-$PATH}"
  cr=$(printf '\r') mark=$(printf '\357\273\277') utf16=$(printf '^[\376\377][\376\377]')
  [ "$(\tr '\0' '\r' <"$fsched_source" | \grep -ac -e "$cr\$" -e "^$mark" -e "$utf16")" != 0 ] || exit
  # The text has no file of its own, so it gets its name from our variable.
  if \grep -aq "$utf16" "$fsched_source"; then
    \iconv -f UTF-16 -t UTF-8 <"$fsched_source" || printf '\nexit 1\n'
  else
    \tr -d '\0' <"$fsched_source"
  fi | \sed -e "s/^$mark//" -e "s/$cr*\$//" -e 's/BASH_SOURCE/fsched_source/g' | \tr '\r' '\n'
); then
  eval "$fsched_text"
else
  \. "$fsched_source" "$@"
fi
