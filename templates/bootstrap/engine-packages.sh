repository={{repository}}

# docker_key FILE URL: saves Docker's signing key if its fingerprint is the expected one.
docker_key() {
  # apt reads the key as an unprivileged user.
  [ -d "${1%/*}" ] || (umask 022 && mkdir -p "${1%/*}")
  fresh "$R/var/lib/belt/signing-key.mjs" printf %s {{key_program}}
  NODE_USE_ENV_PROXY=1 "$R/opt/belt/node" "$R/var/lib/belt/signing-key.mjs" "$2" {{fingerprints}} "$1" && chmod 0644 "$1"
  set -- "$?"
  rm -f "$R/var/lib/belt/signing-key.mjs"
  return "$1"
}
