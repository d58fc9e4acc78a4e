# Adds or removes a key wherever authorized_keys has the old one. `old` and `new` are the base64 parts of public keys.
set -eu
old={{old}}
new={{new}}
action={{action}}
# A new line keeps the options of the old one, such as from="...".
program='action == "add" || !index($0, old) { print }
  action == "add" && (at = index($0, old)) { head = substr($0, 1, at - 1); sub(/[^ \t]+[ \t]+$/, "", head)
    print head "ssh-ed25519 " new substr($0, at + length(old)) }'
# Replaces the file in one rename, so that a full disk leaves it as it was.
replace='file=$(readlink -f "$1"); shift; cp -p "$file" "$file.belt-new"; chmod u+w "$file.belt-new"
  awk "$@" <"$file" >"$file.belt-new"; sync "$file.belt-new" 2>/dev/null || :; mv -f "$file.belt-new" "$file"'
# cloud-init gives the key to the image's default user too.
homes() {
  if [ -n "${BELT_ROOT-}" ]; then echo ":$BELT_ROOT"
  else { cat /etc/passwd; getent passwd {{user}} || :; } | cut -d: -f1,6; fi
}
homes | while IFS=: read -r user home; do
  for file in "$home/.ssh/authorized_keys" "$home/.ssh/authorized_keys2"; do
    { [ -f "$file" ] && grep -qF "$old" "$file"; } || continue
    if [ "$action" = add ] && grep -qF "$new" "$file"; then continue; fi
    # Root must not follow links in a directory that another user controls.
    set --
    [ -z "$user" ] || [ "$user" = root ] || [ "$user" = {{user}} ] || set -- runuser -u "$user" --
    "$@" sh -ec "$replace" sh "$file" -v action="$action" -v old="$old" -v new="$new" "$program" </dev/null
  done
done
