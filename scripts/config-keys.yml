# Describes every configuration key, for the JSON Schemas and docs/reference/configuration.md. The comment above a key
# is its description. Its value is the default if the key's schema has one, and otherwise an example.

# Driver that creates machines: local, docker, digitalocean, ec2, azure, openstack, hetzner or generic
# (default: local). Credentials alone never select a cloud.
#driver: local

# Region of the machines, unless the driver's block sets one. Several regions are assigned in turn.
#region: sgp1,nyc3,fra1

# Image of the machines, unless the driver's block sets one.
#image: debian-13-x64

# SSH user, unless the driver's block sets one. belt uses it on existing machines too, so `belt apply` and `belt cluster
# update` refuse a user that one of them rejects.
#ssh_user: root

# Additional SSH key of the cloud account, unless the driver's block sets one.
#ssh_key_fingerprint: 3b:16:bf:e4:8b:00:8b:b8:59:8c:a9:d3:f0:19:45:fa

# Public keys to authorize in addition to the cluster's own key. belt also adds and removes them on existing machines.
#ssh_keys:
#  - ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIKlPcpBnzv3sGwrkISTvVVkZvjlPZ3gMUmfe1AzkpYP9 you@example.com

# Number of machines to configure in parallel over SSH, 1 to 1000 (default: 50).
#concurrency: 50

# A #cloud-config file to merge into the user data of new machines, relative to this directory.
#cloud_init: cloud-init.yaml

# Refuse to destroy machines, snapshots or the cluster.
#protected: false

# Ask for confirmation before creating more than this many machines. Defaults to 20 on a terminal.
#ask_above_machines: 20

# Ask for confirmation before creating machines that cost more than this per hour. Defaults to 2.50 on a terminal.
#ask_above_price: 2.50

# How long a node must be unreachable before the controller moves its cloud disks (default: 90s), or `off`.
#disk_failover: 2m

# Time limit for each hook in .belt/hooks (default: 5m).
#hook_timeout: 5m

# Where the managers send problems (`webhook`, with `format` json or slack), and a URL that they call regularly while
# they have quorum (`heartbeat`). Both URLs are secrets. Applied by `belt notify enable` and `belt apply`.
#notify:
#  webhook: https://chat.example/hooks/ops
#  format: slack
#  heartbeat: https://uptime.example/ping/shop

# Lifetime of machine and node certificates, 1h to 90d (default: 30d). They are renewed at half of it.
#certificate_lifetime: 30d

# Images that `belt deploy` verifies with cosign. `key` is a public key file in the project, and `*` matches any text.
#trust:
#  - images: registry.example/*
#    key: cosign.pub

# Overrides for the managers' Raft limits, as NAME=NUMBER. Applied at bootstrap.
#raft:
#  - electionMsMin=300
#  - snapshotEntries=50000

# Container engine: docker (the distribution's packages), docker-ce (Docker's packages) or none.
#engine: docker

# Docker Engine version to install, or a prefix of one.
#engine_version: 26.1.5+dfsg1-9

# URL of a script that installs the engine instead.
#engine_install_url: https://get.docker.com

# URL of a directory with the files of restic's release, for nodes whose distribution has no suitable package.
#restic_mirror: https://mirror.example/restic/v0.18.1

# One of those files on this computer, to use instead of a download.
#restic_file: restic_0.18.1_linux_amd64.bz2

# Keys to merge into /etc/docker/daemon.json. Keys that require a restart take effect with `belt bootstrap
# --restart-engine`.
#engine_config:
#  registry-mirrors: [https://mirror.example]
#  insecure-registries: [registry.lan:5000]
#  log-driver: local
#  log-opts: {max-size: 50m}
#  data-root: /data/docker
#  labels: [rack=a7]
#  default-address-pools: [{base: 172.30.0.0/16, size: 24}]

# Set to false to keep new machines bare until their bootstrap. By default they install Docker and Node.js at boot.
#install_at_boot: false

# Set the host name of generic hosts to their machine name.
#rename_hosts: true

# How engines connect: private (one private network), mesh (WireGuard across regions, clouds and public addresses) or auto (default).
#network: auto

# Addresses that may reach ports 22, 2376 and 2378. Required on clouds. anywhere opens only 22 and 2378. It does not
# protect your own servers, where belt never filters these ports.
#allow_from: [203.0.113.7]

# Who may reach the managers' port 2378 from other networks: listed (default: each member's address) or anywhere.
#members_from: listed

# Outgoing addresses of members that have no public address, such as your NAT gateway's. They also reach Docker's ports on your own servers.
#member_addresses: [203.0.113.20]

# Service ports to open on every node.
#open: [80, 443/tcp, 5000:5010/udp]

# Addresses that may reach the service ports (default: anywhere).
#open_from: [anywhere]

# Open the service ports only on nodes with this label.
#open_on: tier=web

# Networks that reach each other by private address, through peering, routing or a VPN.
#peered_networks: ['ec2:vpc-0123456789abcdef0+ec2:vpc-0fedcba9876543210']

# Bastion for machines without public addresses: [USER@]HOST[:PORT], a host in ~/.ssh/config, or a machine name.
#ssh_proxy: me@gate.example.com

# HTTP proxy that machines use for packages, Node.js and images.
#machine_proxy: http://10.0.0.2:3128

# Install the NFS client on every node, and open port 2049 between the machines of each private network.
#nfs: true

# Address that each engine advertises: private, public, an interface or a subnet.
#advertise_address: private

# Address that each engine listens on, in the same format.
#listen_address: eth1

# Address for overlay traffic, in the same format.
#data_path_address: 10.8.0.0/16

# UDP port for overlay traffic (default: 4789). It cannot change after the swarm is formed.
#data_path_port: 4789

# Address pools for overlay networks, each with an optional prefix length (default: 24).
#default_address_pool: ['10.210.0.0/16 24']

# Simulated machines on this computer: directories and loopback addresses, without an engine.
#local:
#  # Directory for the machines ($BELT_LOCAL_HOME). Defaults to belt/local in your state directory.
#  home: /home/you/.local/state/belt/local
#  # SSH port of the machines.
#  ssh_port: 2222
#  # Use 127.0.0.1 with two ports per machine, and no /proc or GNU tools. Always true on macOS. Set it for an empty home.
#  portable: false

# Machines as containers with systemd, sshd and their own engine. Images: debian-13 (default), debian-12, debian-13-docker.
#docker:
#  # Local Docker socket. Defaults to $DOCKER_HOST, or the standard socket.
#  host: unix:///var/run/docker.sock
#  # Address range for the clusters' networks.
#  subnet: 198.18.0.0/15
#  # How to build the machine image: registry (Dockerfile), debootstrap or auto.
#  image_from: auto
#  # Mount the Docker socket into every new machine, which gives it control of this computer. Required by `belt
#  # controller install`.
#  share_socket: false

# DigitalOcean Droplets. `belt rm` destroys them.
#digitalocean:
#  # API token. Prefer $DIGITALOCEAN_ACCESS_TOKEN or $DIGITALOCEAN_TOKEN.
#  token: dop_v1_0123456789abcdef
#  # Region ($DIGITALOCEAN_REGION).
#  region: nyc3
#  # Image ($DIGITALOCEAN_IMAGE).
#  image: debian-13-x64
#  # SSH user ($DIGITALOCEAN_SSH_USER).
#  ssh_user: root
#  # MD5 fingerprint of an additional SSH key of the account ($DIGITALOCEAN_SSH_KEY_FINGERPRINT).
#  ssh_key_fingerprint: 3b:16:bf:e4:8b:00:8b:b8:59:8c:a9:d3:f0:19:45:fa
#  # Overrides the top-level key for this driver.
#  allow_from: [203.0.113.7]
#  # Overrides the top-level key for this driver.
#  open: []
#  # Overrides the top-level key for this driver.
#  open_from: [anywhere]
#  # Overrides the top-level key for this driver.
#  open_on: tier=web
#  # Overrides the top-level key for this driver.
#  data_path_port: 4789
#  # Manage the firewall. If false, you must open the ports yourself.
#  firewall: true
#  # Enable DigitalOcean's monitoring agent.
#  monitoring: false
#  # Enable IPv6.
#  ipv6: false
#  # If false, machines get only private addresses. That requires ssh_proxy, and a NAT gateway or machine_proxy.
#  public_addresses: true
#  # API rate limit per hour.
#  calls_per_hour: 5000
#  # API rate limit per minute.
#  calls_per_minute: 250
#  # Maximum concurrent API requests.
#  concurrency: 8
#  # API URL ($DIGITALOCEAN_API_URL).
#  api_url: https://api.digitalocean.com/v2/

# Amazon EC2 instances. `belt rm` destroys them.
#ec2:
#  # Access key ID ($AWS_ACCESS_KEY_ID). Without one, belt uses your profile or the instance role.
#  access_key_id: AKIAIOSFODNN7EXAMPLE
#  # Secret access key ($AWS_SECRET_ACCESS_KEY).
#  secret_access_key: wJalrXUtnFEMI-K7MDENG-bPxRfiCYEXAMPLEKEY
#  # Session token ($AWS_SESSION_TOKEN).
#  session_token: IQoJb3JpZ2luX2VjEXAMPLE
#  # Region ($AWS_REGION, $AWS_DEFAULT_REGION). If unset, belt prefers that of the cluster's machines or of $AWS_PROFILE.
#  region: us-east-1
#  # Regions to search for machines. Defaults to all enabled regions.
#  regions: [us-east-1, eu-west-1]
#  # AMI, or debian-13 or ubuntu-24.04 for that system's latest ($AWS_AMI). An existing cluster keeps its system.
#  image: debian-13
#  # SSH user ($AWS_SSH_USER). Defaults to admin for Debian's images, and to ubuntu for others.
#  ssh_user: admin
#  # Fingerprint of an additional key pair, as EC2 shows it.
#  ssh_key_fingerprint: 3b:16:bf:e4:8b:00:8b:b8:59:8c:a9:d3:f0:19:45:fa
#  # Subnet ($AWS_SUBNET_ID). Defaults to the subnets of the default VPC.
#  subnet: subnet-0123456789abcdef0
#  # If false, machines get only private addresses. That requires ssh_proxy, and a NAT gateway or machine_proxy.
#  public_addresses: true
#  # Overrides the top-level key for this driver.
#  allow_from: [203.0.113.7]
#  # Overrides the top-level key for this driver.
#  open: []
#  # Overrides the top-level key for this driver.
#  open_from: [anywhere]
#  # Overrides the top-level key for this driver.
#  open_on: tier=web
#  # Overrides the top-level key for this driver.
#  data_path_port: 4789
#  # Manage the firewall. If false, you must open the ports yourself.
#  firewall: true
#  # IDs of additional security groups. Required if firewall is false.
#  security_groups: []
#  # Root disk size in GB. Defaults to the image's size.
#  disk_gb: 20
#  # Name or ARN of the IAM instance profile for new machines. None by default.
#  instance_profile: belt-node
#  # The profile that new machines of a manager group get instead.
#  manager_instance_profile: belt-manager
#  # With 2, every container can use the machine's role. With 1, only the host network can.
#  metadata_hop_limit: 1
#  # For T3 load above the baseline, standard throttles and unlimited bills. Defaults to the account's setting.
#  cpu_credits: standard
#  # Map sizes such as 512mb to types in the AWS free plan.
#  free_plan: false
#  # Try other zones if there is no capacity.
#  fallback_zones: false
#  # Machine types to try if there is no capacity.
#  fallback_types: []
#  # Create each batch of up to 100 machines completely or not at all.
#  whole_batches: false
#  # Multiplier for all API rate limits, if yours were raised.
#  limit_scale: 1
#  # API endpoint ($AWS_ENDPOINT_URL_EC2, $AWS_ENDPOINT_URL).
#  endpoint: http://127.0.0.1:5000

# Azure virtual machines. `belt rm` destroys them.
#azure:
#  # Subscription ID ($AZURE_SUBSCRIPTION_ID).
#  subscription_id: 01234567-89ab-cdef-0123-456789abcdef
#  # Tenant of the service principal ($AZURE_TENANT_ID). Without a service principal, belt uses az login.
#  tenant_id: 01234567-89ab-cdef-0123-456789abcdef
#  # Client ID of the service principal or user-assigned identity ($AZURE_CLIENT_ID).
#  client_id: 01234567-89ab-cdef-0123-456789abcdef
#  # Secret of the service principal ($AZURE_CLIENT_SECRET).
#  client_secret: use-the-environment-instead
#  # Log in with this machine's managed identity.
#  managed_identity: false
#  # Resource ID of a user-assigned identity to attach to every new machine.
#  machine_identity: /subscriptions/ID/resourceGroups/ops/providers/Microsoft.ManagedIdentity/userAssignedIdentities/belt
#  # The identity that new machines of a manager group get instead.
#  manager_identity: /subscriptions/ID/resourceGroups/ops/providers/Microsoft.ManagedIdentity/userAssignedIdentities/mg
#  # Region ($AZURE_LOCATION). An existing cluster keeps its default.
#  region: swedencentral
#  # Image ($AZURE_IMAGE).
#  image: Debian:debian-13:13-gen2:latest
#  # SSH user ($AZURE_SSH_USER). Azure refuses root and admin.
#  ssh_user: belt
#  # Overrides the top-level key for this driver.
#  allow_from: [203.0.113.7]
#  # Overrides the top-level key for this driver.
#  open: []
#  # Overrides the top-level key for this driver.
#  open_from: [anywhere]
#  # Overrides the top-level key for this driver.
#  open_on: tier=web
#  # Overrides the top-level key for this driver.
#  data_path_port: 4789
#  # Manage the firewall. If false, you must open the ports yourself.
#  firewall: true
#  # If false, machines get only private addresses. That requires ssh_proxy, and a NAT gateway or machine_proxy.
#  public_addresses: true
#  # Use a scale set, which takes fewer API calls, for this many machines or more.
#  scale_set_from: 50
#  # OS disk size in GB. Defaults to the image's size.
#  disk_gb: 64
#  # OS disk type: Standard_LRS, StandardSSD_LRS or Premium_LRS.
#  disk_type: StandardSSD_LRS
#  # Machine types to try if there is no capacity.
#  fallback_types: []
#  # Multiplier for all API rate limits, if yours were raised.
#  limit_scale: 1
#  # Resource Manager endpoint ($AZURE_RESOURCE_MANAGER_ENDPOINT).
#  endpoint: https://management.azure.com
#  # Login endpoint ($AZURE_AUTHORITY_HOST).
#  authority_host: https://login.microsoftonline.com
#  # Additional CA certificates to trust, as PEM ($AZURE_CA_FILE).
#  ca_file: /etc/ssl/private-ca.pem

# OpenStack servers. `belt rm` destroys them.
#openstack:
#  # Entry in clouds.yaml and secure.yaml ($OS_CLOUD). Optional if there is only one.
#  cloud: mycloud
#  # Path of clouds.yaml ($OS_CLIENT_CONFIG_FILE). By default, belt looks in ~/.config/openstack and /etc/openstack.
#  clouds_file: clouds.yaml
#  # Authentication method ($OS_AUTH_TYPE).
#  auth_type: password
#  # Keystone URL ($OS_AUTH_URL).
#  auth_url: https://cloud.example:5000/v3
#  # User name ($OS_USERNAME).
#  username: demo
#  # User ID ($OS_USER_ID).
#  user_id: 0123456789abcdef0123456789abcdef
#  # Password ($OS_PASSWORD).
#  password: use-the-environment-instead
#  # User's domain name ($OS_USER_DOMAIN_NAME).
#  user_domain_name: Default
#  # User's domain ID ($OS_USER_DOMAIN_ID).
#  user_domain_id: default
#  # Project name ($OS_PROJECT_NAME, $OS_TENANT_NAME).
#  project_name: demo
#  # Project ID ($OS_PROJECT_ID, $OS_TENANT_ID).
#  project_id: 0123456789abcdef0123456789abcdef
#  # Project's domain name ($OS_PROJECT_DOMAIN_NAME).
#  project_domain_name: Default
#  # Project's domain ID ($OS_PROJECT_DOMAIN_ID).
#  project_domain_id: default
#  # ID of an application credential, which implies its project ($OS_APPLICATION_CREDENTIAL_ID).
#  application_credential_id: 0123456789abcdef0123456789abcdef
#  # Name of the application credential ($OS_APPLICATION_CREDENTIAL_NAME).
#  application_credential_name: belt
#  # Secret of the application credential ($OS_APPLICATION_CREDENTIAL_SECRET).
#  application_credential_secret: use-the-environment-instead
#  # An existing token ($OS_TOKEN). belt does not renew it.
#  auth_token: use-the-environment-instead
#  # Endpoint type: public, internal or admin ($OS_INTERFACE, $OS_ENDPOINT_TYPE).
#  interface: public
#  # Additional CA certificates to trust, as PEM ($OS_CACERT).
#  cacert: /etc/ssl/cloud-ca.pem
#  # Region ($OS_REGION_NAME). Zones count as datacenters: RegionOne/az1,RegionOne/az2.
#  region: RegionOne
#  # Regions to search for machines. Defaults to all.
#  regions: [RegionOne]
#  # Image name or ID. belt uses the newest image with that name.
#  image: debian-13
#  # SSH user. Defaults to the one in the image's metadata.
#  ssh_user: debian
#  # Fingerprint of an additional key pair.
#  ssh_key_fingerprint: 3b:16:bf:e4:8b:00:8b:b8:59:8c:a9:d3:f0:19:45:fa
#  # Name or ID of an existing network. By default, belt creates a network and a router.
#  network: shared
#  # External network for routers and floating IPs. Optional if there is only one.
#  external_network: public
#  # Assign floating IPs. By default, only in a network that belt created. If false, set ssh_proxy.
#  public_addresses: true
#  # Name servers for a network that belt creates. Defaults to the cloud's.
#  dns: []
#  # Overrides the top-level key for this driver.
#  allow_from: [203.0.113.7]
#  # Overrides the top-level key for this driver.
#  open: []
#  # Overrides the top-level key for this driver.
#  open_from: [anywhere]
#  # Overrides the top-level key for this driver.
#  open_on: tier=web
#  # Overrides the top-level key for this driver.
#  data_path_port: 4789
#  # Manage the firewall. If false, you must open the ports yourself.
#  firewall: true
#  # IDs of your own security groups, for use with firewall: false.
#  security_groups: []
#  # Boot from a volume of this size in GB. Defaults to the flavor's disk, or 20 if it has none.
#  disk_gb: 20
#  # Also provide user data on a config drive, for networks without a metadata service.
#  config_drive: false
#  # Place machines with these name prefixes on different hosts where possible.
#  spread: [mg, manager, master]
#  # Hourly price of each flavor, because OpenStack reports none.
#  price: {m1.small: 0.02}
#  # API rate limit per region.
#  calls_per_second: 20
#  # Maximum concurrent requests per service.
#  concurrency: 8

# Hetzner Cloud servers. `belt rm` destroys them.
#hetzner:
#  # API token with the Read & Write permission. Prefer $HCLOUD_TOKEN.
#  token: 0123456789abcdef0123456789abcdef
#  # Location: fsn1, nbg1, hel1, ash, hil or sin.
#  region: fsn1
#  # Image name, or the ID of a snapshot.
#  image: debian-13
#  # SSH user.
#  ssh_user: root
#  # Overrides the top-level key for this driver.
#  allow_from: [203.0.113.7]
#  # Overrides the top-level key for this driver.
#  open: []
#  # Overrides the top-level key for this driver.
#  open_from: [anywhere]
#  # Overrides the top-level key for this driver.
#  open_on: tier=web
#  # Overrides the top-level key for this driver.
#  data_path_port: 4789
#  # Manage the firewall. If false, you must open the ports yourself.
#  firewall: true
#  # Server types to try, in order, when the requested one is sold out.
#  fallback_types: []
#  # Run the first ten machines of each name range on different physical hosts.
#  spread: true
#  # Enable IPv6.
#  ipv6: false
#  # If false, machines get only private addresses. That requires ssh_proxy, and a NAT gateway or machine_proxy.
#  public_addresses: true
#  # API rate limit per hour.
#  calls_per_hour: 3600
#  # Maximum concurrent API requests.
#  concurrency: 8
#  # API URL ($HCLOUD_ENDPOINT).
#  api_url: https://api.hetzner.cloud/v1

# Your own servers. `belt rm` releases them, and belt never powers one off.
#generic:
#  # Hosts, as [USER@]HOST[:PORT] or as a map. HOST is an address, a name or a range. A host with a name becomes that
#  # machine.
#  hosts:
#    - admin@203.0.113.10:2222
#    - rack[1:8].example.com
#    - name: mg0
#      address: 203.0.113.11
#      port: 22
#      user: root
#      # Datacenter, for topologies such as 5/3.
#      region: rack1
#      private_address: 10.0.0.11
#      # Hosts with the same value share a private network.
#      network: office
#      # Required to select the host by size, as in `belt create 8gb`.
#      memory_mb: 8192
#      # The SSH host key (/etc/ssh/ssh_host_ed25519_key.pub). Without it, belt trusts and reports the first key it
#      # sees.
#      host_key: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIKlPcpBnzv3sGwrkISTvVVkZvjlPZ3gMUmfe1AzkpYP9
#  # Default SSH user.
#  ssh_user: root
#  # Default private network of the hosts.
#  network: default
#  # The private key with which you log in to the hosts, if it is neither in your SSH agent nor a default key.
#  identity_file: ~/.ssh/servers
#  # Directory that records which cluster uses each host. Defaults to belt/generic in your state directory.
#  home: /home/you/.local/state/belt/generic
#  # Seconds until an unresponsive host counts as off.
#  timeout: 3
#  # Number of hosts to probe in parallel.
#  concurrency: 256
