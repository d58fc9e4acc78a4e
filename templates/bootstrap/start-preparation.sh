# Runs early in a machine's first boot, before sshd accepts belt's key, so that every bootstrap finds the folder.
# systemd starts the preparation after cloud-init's last stage, which runs the user's own packages and commands.
state=/run/belt-preparation
mkdir -m 700 $state && echo {{archive}} | base64 -d | gunzip >$state/prepare.sh &&
  systemd-run -q --no-block --unit belt-preparation -p After=cloud-final.service -p RuntimeMaxSec=1200 /bin/sh $state/prepare.sh ||
  rm -rf $state
