#cloud-config
packages: [ufw]
write_files:
  - path: /etc/ssh/sshd_config.d/port.conf
    content: |
      Port 2222
runcmd:
  - ufw allow 2222
  - ufw --force enable
