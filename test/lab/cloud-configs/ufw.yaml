#cloud-config
packages: [ufw]
ssh_authorized_keys: [OWNER_KEY]
runcmd:
  - [ufw, default, deny, incoming]
  - [ufw, allow, 22/tcp]
  - [ufw, --force, enable]
