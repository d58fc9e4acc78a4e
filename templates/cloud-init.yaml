#cloud-config
# What the cloud gives a new machine at its first boot.
# The host key is thrown away: all machines of one call share it and whoever reads user data knows it. It is believed once, by the first
# connection, which has the machine make a key of its own.
ssh_deletekeys: true
ssh_keys:
  ed25519_private: {{private_key}}
  ed25519_public: {{public_key}}
# Who may log in. Clouds have a way of their own for keys, but EC2 takes one of them only.
ssh_authorized_keys: {{authorized_keys}}
# A machine made from another's snapshot is nobody yet: the agent's identity and the engine's place in a swarm were the other's. Once in a machine's
# life, before either starts; on any other image there is nothing to forget.
bootcmd:
  - [cloud-init-per, instance, belt-is-nobody, rm, -rf, /etc/belt, /var/lib/belt, /var/lib/docker/swarm, /var/lib/docker/engine-id, /etc/ssh/belt_host_key.pub]
