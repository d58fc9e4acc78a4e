#cloud-config
# An upgrade whose new kernel requires a reboot in the middle of cloud-init.
package_upgrade: true
package_reboot_if_required: true
packages: [jq]
ssh_authorized_keys: [OWNER_KEY]
write_files:
  - { path: /run/reboot-required, content: '' }
runcmd:
  - test ! -e /run/reboot-required
