name: portainer

services:
  portainer:
    image: portainer/portainer-ce:lts
    command: [-H, "tcp://tasks.agent:9001", --tlsskipverify, --admin-password-file, /run/secrets/admin_password]
    secrets: [admin_password]
    networks: [default, agents]
    volumes:
      - data:/data
    deploy:
      placement:
        constraints: [node.role==manager]

  agent:
    image: portainer/agent:lts
    networks: [agents]
    volumes:
      - /var/run/docker.sock:/var/run/docker.sock
      # Portainer's volume browser reads this directory.
      - /var/lib/docker/volumes:/var/lib/docker/volumes
    deploy:
      mode: global

networks:
  agents:
    internal: true

volumes:
  data:

secrets:
  admin_password:
    file: secrets/admin_password
