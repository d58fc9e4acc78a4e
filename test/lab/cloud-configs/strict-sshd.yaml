#cloud-config
# The settings that audit tools recommend.
groups: [sshers]
users:
  - name: audit
    groups: sshers
    shell: /bin/sh
    ssh_authorized_keys: [OWNER_KEY]
write_files:
  - path: /etc/sudoers.d/audit
    permissions: '0440'
    content: |
      audit ALL=(ALL) NOPASSWD: ALL
  - path: /etc/profile.d/umask.sh
    content: umask 027
  - path: /etc/ssh/sshd_config.d/00-audit.conf
    defer: true
    content: |
      PermitRootLogin no
      AllowGroups sshers
      AuthenticationMethods publickey
      HostKey /etc/ssh/ssh_host_ed25519_key
      KexAlgorithms sntrup761x25519-sha512@openssh.com,curve25519-sha256
      Ciphers chacha20-poly1305@openssh.com,aes256-gcm@openssh.com
      MaxSessions 2
      MaxStartups 3:50:10
      LoginGraceTime 20
      ClientAliveInterval 15
      DisableForwarding yes
      Banner /etc/issue.net
runcmd:
  - systemctl restart ssh
