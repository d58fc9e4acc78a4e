#cloud-config
# A provider's hardening tutorial: sed on sshd's configuration, and a reboot as the last command.
users:
  - name: admin1
    groups: users, admin
    sudo: ALL=(ALL) NOPASSWD:ALL
    shell: /bin/bash
    ssh_authorized_keys:
      - OWNER_KEY
packages: [fail2ban, python3-systemd, ufw]
package_update: true
package_upgrade: true
runcmd:
  - printf '[sshd]\nenabled = true\nbackend = systemd\nmaxretry = 3\n' > /etc/fail2ban/jail.local
  - systemctl enable fail2ban
  - ufw limit OpenSSH
  - ufw --force enable
  - sed -i -E 's/^#?PermitRootLogin .*/PermitRootLogin no/' /etc/ssh/sshd_config
  - sed -i -E 's/^#?MaxAuthTries .*/MaxAuthTries 2/' /etc/ssh/sshd_config
  - sed -i -E 's/^#?AllowTcpForwarding .*/AllowTcpForwarding no/' /etc/ssh/sshd_config
  - echo 'AllowUsers admin1' >> /etc/ssh/sshd_config
  - reboot
