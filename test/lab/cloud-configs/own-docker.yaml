#cloud-config
# A Docker host: the file installs and starts the engine, and has its own daemon.json.
groups: [docker]
users:
  - default
  - name: deploy
    groups: [docker]
    sudo: ['ALL=(ALL) NOPASSWD:ALL']
    shell: /bin/bash
    ssh-authorized-keys: [OWNER_KEY]
write_files:
  - path: /etc/docker/daemon.json
    content: '{ "log-driver": "local" }'
runcmd:
  - apt-get update -q
  - DEBIAN_FRONTEND=noninteractive apt-get install -qy --no-install-recommends docker.io docker-cli
  - systemctl enable --now docker
