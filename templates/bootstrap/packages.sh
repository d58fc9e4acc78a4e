begin {{step}}
# Shared variables and functions for the package manager scripts that follow.
use_proxy
folder "$R/var/lib/belt"
log=$R/var/lib/belt/packages.log
fresh "$log" :
wanted={{packages}}
client={{client}}
version={{version}}

# waiting HOLDER: reports the wait at first and then every 20 s. Fails after ten minutes.
tries=0
waiting() {
  [ "$tries" -lt 300 ] || return 1
  [ $((tries % 10)) != 0 ] || say begin "$current: waiting for the package manager, in use by ${1:-another process}"
  tries=$((tries + 1))
  sleep 2
}
