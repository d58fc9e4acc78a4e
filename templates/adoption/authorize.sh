# shellcheck shell=sh disable=SC1083
# Adds a line to the authorized keys of the user who logs in, or removes it.
set -eu
umask 077
line={{line}}
action={{action}}
file=$HOME/.ssh/authorized_keys
if [ "$action" = add ]; then
  mkdir -p "$HOME/.ssh"
  if ! grep -qsxF "$line" "$file"; then
    [ -z "$(tail -c 1 "$file" 2>/dev/null)" ] || echo >>"$file"
    printf '%s\n' "$line" >>"$file"
  fi
elif grep -qsxF "$line" "$file"; then
  file=$(readlink -f "$file")
  cp -p "$file" "$file.belt"
  grep -vxF "$line" "$file" >"$file.belt" || [ $? = 1 ]
  mv -f "$file.belt" "$file"
  echo 'belt: removed'
fi
