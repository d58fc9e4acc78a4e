#cloud-config
# The file replaces the login's keys in its last stage, and uses deprecated keys.
apt_update: true
users:
  - name: ops
    sudo: ALL=(ALL) NOPASSWD:ALL
    lock-passwd: false
chpasswd:
  list: |
    ops:only-for-the-console
  expire: false
ssh_pwauth: no
write_files:
  - path: /home/ops/.ssh/authorized_keys
    owner: ops:ops
    permissions: 0600
    defer: true
    content: OWNER_KEY
