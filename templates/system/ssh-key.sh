# shellcheck shell=sh disable=SC1083,SC2016
# Edits the authorized_keys files, and then prints what lets a user log in. A key is the base64 part of a public key.
set -euf
login={{login}}
# `new` is added wherever one of the keys in `old` is.
old={{old}}
new={{new}}
# Words of the form USER:KEY.
remove={{remove}}
# Whole lines for the login's file.
append={{append}}

# A new line keeps the options of the old one, such as from="...".
program='BEGIN { olds = split(old, olds_at); split(remove, words)
    for (at in words) if (index(words[at], user ":") == 1) removed[substr(words[at], length(user) + 2)] }
  { isKept = 1; for (at = 1; at <= NF; at++) if ($at in removed) isKept = 0 }
  isKept { print }
  !/^[ \t]*#/ { for (one = 1; one <= olds; one++) if (at = index($0, olds_at[one])) {
    head = substr($0, 1, at - 1); sub(/[^ \t]+[ \t]+$/, "", head)
    print head "ssh-ed25519 " new substr($0, at + length(olds_at[one])); olds = 0 } }
  END { if (ENVIRON["lines"] != "") print ENVIRON["lines"] }'
# Replaces the file in one rename, so that a full disk leaves it as it was.
replace='file=$(readlink -f "$1"); shift; copy=$file.belt-$$; trap "rm -f \"\$copy\"" EXIT
  cp -p "$file" "$copy"; chmod u+w "$copy"
  awk "$@" <"$file" >"$copy"; sync "$copy" 2>/dev/null || :; mv -f "$copy" "$file"'

has() { grep -v '^[[:space:]]*#' "$file" | grep -qF "$1"; }
print_keys() { sed -n '/^[[:space:]]*#/d; /AAAA/s/^/belt: key /p'; }

edit() {
  followed='' removed='' lines=''
  for key in $old; do if has "$key" && ! has "$new"; then followed=$old; fi; done
  for word in $remove; do if [ "${word%%:*}" = "$user" ] && has "${word#*:}"; then removed=$remove; fi; done
  if [ "$user" = "$login" ] && [ -n "$append" ]; then
    lines=$(printf '%s\n' "$append" | grep -vxFf "$file" || :)
    append=''
  fi
  [ -n "$followed$removed$lines" ] || return 0

  # Root must not follow links in a directory that another user controls.
  set --
  [ "$user" = root ] || [ "$user" = "$login" ] || set -- runuser -u "$user" --
  "$@" env lines="$lines" sh -ec "$replace" sh "$file" \
    -v user="$user" -v old="$followed" -v new="$new" -v remove="$removed" "$program" </dev/null
}

# Sets `files` to those that sshd reads for a user, and prints its other sources of keys.
ask_sshd() {
  files='.ssh/authorized_keys .ssh/authorized_keys2'
  while read -r name value; do
    case $name/$value in
      authorizedkeysfile/*) files=$value ;;
      */none) ;;
      authorizedkeyscommand/* | trustedusercakeys/*) printf 'belt: source %s %s\n' "$name" "$value" ;;
    esac
  done <<SETTINGS
$(PATH=$PATH:/usr/sbin sshd -T -C "user=$1,host=localhost,addr=127.0.0.1" 2>/dev/null || :)
SETTINGS
}

if [ -n "${BELT_ROOT-}" ]; then
  users="$login:0:$BELT_ROOT"
  root_files=.ssh/authorized_keys
  login_files=$root_files
else
  # An operator and the controller may edit at the same time.
  exec 9</etc/ssh
  [ -z "$old$remove$append" ] || flock 9
  # cloud-init gives the keys to the image's default user too.
  users=$({ cat /etc/passwd; getent passwd "$login" || :; } | cut -d: -f1,3,6 | sort -u)
  ask_sshd root
  root_files=$files
  [ "$login" = root ] || ask_sshd "$login"
  login_files=$files
fi

while IFS=: read -r user uid home; do
  files=$login_files
  [ "$user" != root ] || files=$root_files
  for file in $files; do
    case $file in *%*) file=$(printf '%s\n' "$file" | sed "s|%h|$home|g; s|%u|$user|g; s|%U|$uid|g; s|%%|%|g") ;; esac
    case $file in /*) ;; *) file=$home/$file ;; esac
    [ -f "$file" ] || continue
    edit
    printf 'belt: file %s %s\n' "$user" "${file#"${BELT_ROOT-none}"/}"
    # An unprivileged user must not fill the output, because that would block every rotation.
    case $user in
      root | "$login") print_keys <"$file" ;;
      *) head -c 100000 "$file" | print_keys ;;
    esac
    echo
  done
done <<USERS
$users
USERS
echo 'belt: end'
