# Stands in for cloud-init, before systemd starts. Like cloud-init, it runs bootcmd at every boot before other services,
# and everything else once. Its last stage has the name of cloud-init's, so that other units can wait for it.
set -eu
instance=/var/lib/user-data/{{instance}}
units=/run/systemd/system
mkdir -p "$instance/bin" "$units/sysinit.target.wants" "$units/multi-user.target.wants"
mkdir -m 700 /run/user-data

cat >"$instance/bin/cloud-init-per" <<END
#!/bin/sh
[ "\$1" = always ] || mkdir "$instance/ran-\$2" 2>/dev/null || exit 0
shift 2
exec "\$@"
END
chmod 755 "$instance/bin/cloud-init-per"

# A failed module is logged in cloud-init's words, which belt reads.
cat >"$instance/bin/failed" <<'END'
#!/bin/sh
echo "[WARNING]: Running module $1 (user data) failed" | tee -a /var/log/cloud-init.log >>/var/log/cloud-init-output.log
END
chmod 755 "$instance/bin/failed"

# stage UNIT TARGET DEPENDENCIES SCRIPT
stage() {
  printf 'PATH=%s/bin:$PATH\n%s\n' "$instance" "$4" >"/run/user-data/$1.sh"
  printf '[Unit]\n%b\n[Service]\nType=oneshot\nExecStart=-/bin/sh /run/user-data/%s.sh\n' "$3" "$1" >"$units/$1.service"
  ln -s "../$1.service" "$units/$2.target.wants/"
}

early={{every_boot}}
if mkdir "$instance/booted" 2>/dev/null; then
  if [ -n {{private_key}} ]; then
    rm -f /etc/ssh/ssh_host_*
    (umask 077 && printf '%s\n' {{private_key}} >/etc/ssh/ssh_host_ed25519_key)
    printf '%s\n' {{public_key}} >/etc/ssh/ssh_host_ed25519_key.pub
  fi
  mkdir -p /var/lib/cloud/instance
  printf %s {{keys}} >/var/lib/cloud/instance/cloud-config.txt
  rm -f /var/log/cloud-init.log /var/log/cloud-init-output.log
  early=$early{{first_boot}}
  last={{last_stage}}
  [ -z "$last" ] || stage cloud-final multi-user After=network.target "$last"
fi
stage user-data sysinit 'DefaultDependencies=no\nAfter=local-fs.target\nBefore=sysinit.target' "$early"
