#cloud-config
# Another name for the default user, and a scheduled reboot, which closes that user's login for a minute.
user:
  name: core
  ssh_authorized_keys: [OWNER_KEY]
disable_root: true
timezone: Europe/Berlin
power_state: { mode: reboot, delay: 1, message: Finishing the setup }
