import { readdirSync, readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';

import { mergeCloudInit, requireUsableCloudInit } from '../../src/provision/cloud-init.ts';
import { createInjectedKey } from '../../src/provision/injected-key.ts';

const KEY = 'ssh-ed25519 AAAA belt';
const { userData } = createInjectedKey([KEY]);
const merged = (text, user) => parse(mergeCloudInit(userData, `#cloud-config\n${text}`, 'mine.yaml', user));
const check = (text, user) => () =>
  requireUsableCloudInit(`#cloud-config\n${text}`, 'mine.yaml', user, ['203.0.113.7']);

const OTHER_KEYS = `ansible apk_repos apt apt_pipelining apt_reboot_if_required apt_update apt_upgrade ca-certs ca_certs
  chef disable_ec2_metadata disable_root_opts drivers final_message fqdn growpart grub_dpkg hostname
  keyboard locale lxd manage_etc_hosts merge_how mount_default_fields ntp output phone_home puppet
  reporting resolv_conf rsyslog snap ssh ssh_genkeytypes ssh_import_id swap system_info timezone
  updates user vendor_data version yum_repos zypper`.split(/\s+/);
const OPS = "users: [{ name: ops, sudo: 'ALL=(ALL) NOPASSWD:ALL' }]\n";
const sshd = (content) =>
  `write_files: [{ path: /etc/ssh/sshd_config.d/a.conf, content: ${JSON.stringify(content)} }]\n`;
const run = (...commands) => `runcmd: ${JSON.stringify(commands)}\n`;
const sed = (expression) => run(`sed -i '${expression}' /etc/ssh/sshd_config`);

describe("the cluster's key", () => {
  test.each([
    'users: [{ name: ops, ssh_authorized_keys: [mine] }]',
    'users: [{ name: ops, ssh-authorized-keys: [mine] }]',
    'users: [{ name: ops, ssh_authorized_keys: mine }]',
    'users: { ops: { ssh_authorized_keys: [mine] } }',
  ])("joins the login's own keys in %s", (text) => {
    expect(merged(text, 'ops').users).toEqual([{ name: 'ops', ssh_authorized_keys: [KEY, 'mine'] }]);
  });

  test('does not reach another user through an alias', () => {
    const text = 'users: [{ name: ops, ssh_authorized_keys: &keys [mine] }, { name: app, ssh_authorized_keys: *keys }]';
    expect(merged(text, 'ops').users[1]).toEqual({ name: 'app', ssh_authorized_keys: ['mine'] });
  });

  test.each(['', 'users:', 'users: [default, ops]', 'users: default, ops'])(
    'gets a new user with sudo for %j',
    (text) => {
      const user = { name: 'ops', sudo: 'ALL=(ALL) NOPASSWD:ALL', lock_passwd: false, ssh_authorized_keys: [KEY] };
      expect(merged(text, 'ops').users).toMatchObject(['default', user]);
    },
  );

  test.each([
    ['', 'root'],
    ['', null],
    ['user: { name: ops }', 'ops'],
  ])('requires no entry for the default user (%j, %s)', (text, user) => {
    expect(merged(text, user)).not.toHaveProperty('users');
  });

  test('is appended to a deferred file that replaces it', () => {
    const file = { path: '/root/.ssh/authorized_keys', permissions: '0600', defer: true };
    const text = `write_files: ${JSON.stringify([{ ...file, encoding: 'b64', content: 'bWluZQ==' }])}`;
    expect(merged(text, 'root').write_files[1]).toEqual({ ...file, append: true, content: `\n${KEY}\n` });
  });
});

describe('a file that belt cannot follow', () => {
  test.each([
    [
      OPS + sshd('PermitRootLogin no'),
      'root',
      /write_files: PermitRootLogin disables SSH login for root.*ssh_user: ops/,
    ],
    [OPS + sed('s/^#\\?PermitRootLogin.*/PermitRootLogin no/'), 'root', /runcmd: PermitRootLogin/],
    [sed('s/PermitRootLogin yes/PermitRootLogin no/g'), 'root', /Declare a user with passwordless sudo/],
    [run(['sed', '-i', '$a AllowUsers ops', '/etc/ssh/sshd_config']), 'root', /runcmd: AllowUsers/],
    [
      run('printf "Port 22\\nAllowUsers a b\\n" >>/etc/ssh/sshd_config'),
      'ops',
      /AllowUsers disables SSH login for ops/,
    ],
    [OPS + sshd('AllowUsers ops'), null, /the image's default user.*ssh_user: ops/],
    [sshd('DenyUsers root'), 'root', /DenyUsers/],
    [OPS + sshd('AllowGroups sshers'), 'ops', /Admit ops in AllowGroups/],
    ['users: [{ name: ops, sudo: NOPASSWD, shell: /bin/zsh }]\npackages: [zsh, fail2ban]', 'ops', /shell is installed/],
    [run('ufw allow from 198.51.100.9 to any port 22', 'ufw enable'), 'root', /no address in allow_from/],
    ['runcmd:\n  - echo "note: done" > /root/x', 'root', /runcmd: YAML reads command 1 as a mapping/],
    ['run_cmd: [a]\npackage: [b]', 'root', /run_cmd: .*Write runcmd.*\n.*package: .*Write packages/],
    ['final_message: Gr\uFFFD\uFFFDe', 'root', /is not valid UTF-8/],
    ['disable_root: true', 'root', /disable_root: this setting/],
    ['user: { name: ops }', null, /user: another default user.*ssh_user: ops/],
    ['users: [{ name: ops, groups: sudo }]', 'ops', /users: ops cannot use sudo/],
    ['users: [{ name: ops, sudo: NOPASSWD, shell: /sbin/nologin }]', 'ops', /no login shell/],
    ['chpasswd: { list: "root:secret" }', 'root', /chpasswd: the password of root expires.*expire: false/],
    ['password: secret', null, /password: the password of the default user expires/],
    [run('useradd -m -s /bin/bash ops'), 'ops', /runcmd: ops is created after sshd has started/],
    [run('echo key > /root/.ssh/authorized_keys'), 'root', /overwrites/],
    [sed('s/#Port 22/Port 2222/'), 'root', /runcmd: Port moves sshd/],
    [sshd('pubkeyauthentication no'), 'root', /PubkeyAuthentication/],
    [sshd('AuthenticationMethods publickey,keyboard-interactive'), 'root', /AuthenticationMethods/],
    [sshd('AuthorizedKeysFile /etc/ssh/keys/%u'), 'root', /AuthorizedKeysFile/],
    [sshd('KexAlgorithms mlkem768x25519-sha256'), 'root', /Add curve25519-sha256/],
    [run('ufw allow 443', 'ufw --force enable'), 'root', /ufw is enabled without a rule for SSH/],
    [run('docker swarm init'), 'root', /another swarm/],
    [`write_files: [{ path: /etc/docker/daemon.json, content: '{"live-restore": true}' }]`, 'root', /live-restore/],
    ['power_state: { mode: poweroff }', 'root', /power_state/],
  ])('is refused: %j for %s', (text, user, message) => {
    expect(check(text, user)).toThrow(
      expect.objectContaining({ code: 'config', message: expect.stringMatching(message) }),
    );
  });

  test.each([
    [sshd('PermitRootLogin prohibit-password'), 'root'],
    [sshd('#PermitRootLogin no\n# Port 2222\nGatewayPorts no'), 'root'],
    [sshd('PermitRootLogin no\nMatch Address 10.0.0.0/8\n  PermitRootLogin yes'), 'root'],
    [sshd('Match User sftp\n  AuthenticationMethods password'), 'root'],
    [sshd('Port 22\nPort 2222'), 'root'],
    [sshd('AllowUsers o*@10.0.0.*'), 'ops'],
    [sshd('AllowUsers ubuntu'), null],
    [sshd('KexAlgorithms -diffie-hellman-group1-sha1'), 'root'],
    [sed('s/PermitRootLogin no/PermitRootLogin yes/'), 'root'],
    [sed('/^PermitRootLogin no/d'), 'root'],
    [sed('s/^PermitRootLogin no/#&/'), 'root'],
    [run('echo "AllowUsers $ADMIN" >>/etc/ssh/sshd_config'), 'ops'],
    [run('echo "Port 2222" >>/etc/other.conf'), 'root'],
    [run('ufw allow OpenSSH && ufw --force enable'), 'root'],
    [run('ufw allow from 203.0.113.0/24', 'ufw --force enable'), 'root'],
    [run('echo key >> /root/.ssh/authorized_keys'), 'root'],
    [run('adduser ubuntu docker'), 'ubuntu'],
    [run('ufw allow from 10.0.0.0/8 to any port 22', 'ufw enable'), 'root'],
    ['users: [{ name: ops, sudo: NOPASSWD, shell: /bin/zsh }]\npackages: [zsh]', 'ops'],
    [OTHER_KEYS.map((key) => `${key}: ''`).join('\n'), 'root'],
    [run('useradd -G ops app'), 'ops'],
    ['users: [{ name: ubuntu, groups: docker }]', 'ubuntu'],
  ])('is not confused with %j for %s', (text, user) => {
    expect(check(text, user)).not.toThrow();
  });

  test("includes exactly two of the lab's files", () => {
    const folder = new URL('../lab/cloud-configs/', import.meta.url);
    const refused = readdirSync(folder).filter((name) => {
      const text = readFileSync(new URL(name, folder), 'utf8');
      try {
        requireUsableCloudInit(text, name, /name: (\w+)$/m.exec(text.replace(/^hostname.*/m, ''))?.[1] ?? 'root');
        return false;
      } catch {
        return true;
      }
    });
    expect(refused).toEqual(['other-port.yaml', 'password-sudo.yaml']);
  });
});
