#cloud-config
# A cloud whose images have a default user. The file only adds to it.
hostname: app-server
ssh_authorized_keys: [OWNER_KEY]
packages: [unattended-upgrades]
mounts:
  - [tmpfs, /srv/scratch, tmpfs, 'size=16m,nosuid', '0', '0']
bootcmd:
  - echo "booted at $(date)" >> /var/log/boots
runcmd:
  - [systemctl, enable, --now, unattended-upgrades]
final_message: The machine is ready after $UPTIME seconds
