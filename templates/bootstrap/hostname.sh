begin hostname
mark hostname
[ -e "$R/var/lib/belt/hostname.before" ] || fresh "$R/var/lib/belt/hostname.before" uname -n
printf '%s\n' {{name}} >"$R/etc/hostname"
hostname {{name}} 2>/dev/null || echo {{name}} >/proc/sys/kernel/hostname
# A name is a whole word between blanks: web-old is not web.
if ! sed 's/#.*//' "$R/etc/hosts" 2>/dev/null | tr -s '[:blank:]' '\n' | grep -qxF -- {{name}}; then append "$R/etc/hosts" '127.0.1.1 %s\n' {{name}}; fi
finish
