#cloud-config
users:
  - name: ops
    groups: sudo
    shell: /bin/bash
    ssh_authorized_keys: [OWNER_KEY]
disable_root: true
