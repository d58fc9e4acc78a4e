#cloud-config
# Debian's own firewall, for root.
packages: [nftables]
ssh_authorized_keys: [OWNER_KEY]
write_files:
  - path: /etc/nftables.conf
    permissions: '0755'
    defer: true
    content: |
      #!/usr/sbin/nft -f
      flush ruleset
      table inet filter {
        chain input {
          type filter hook input priority filter; policy drop;
          ct state established,related accept
          iif lo accept
          tcp dport { 22, 8080 } accept
        }
      }
runcmd:
  - systemctl enable --now nftables
