/** The `wordpress` template on one server: a domain, a plugin from a file, and a restore onto another server. */
import { randomBytes } from 'node:crypto';
import { appendFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { connect } from '../../drivers/docker/driver.ts';
import { ensureImage } from '../../drivers/docker/image.ts';
import { ZONE } from '../domains/knot.ts';
import { must } from './applications/kit.ts';
import { startDomainRig } from './domain-rig.ts';
import { HandMadeSwarm } from './hand-made-swarm.ts';
import { OPTIONS, sh, skipReason, until } from './stage.ts';

const DOMAIN = `blog.${ZONE}`;
const TITLE = 'Notes of a swarm';
const PLUGIN = `<?php
/* Plugin Name: Greeting */
add_action('wp_head', function () { echo '<!-- greeting is active -->'; });
`;

describe.skipIf(skipReason !== null)('the wordpress template', { timeout: 1_800_000 }, () => {
  const hosts = new HandMadeSwarm(['vps', 'spare'], 'wordpress-provider');
  const { user } = hosts;
  const file = (name) => path.join(user.folder, name);
  let rig;
  let server = 'vps';

  /** Requests a page like a browser: with cookies, following redirects, and trusting only the test's CA. */
  const browse = (page, flags = '') => {
    const route = `--resolve ${DOMAIN}:443:${hosts.addresses[server]} --cacert ${hosts.provider.folder}/roots.pem`;
    return must(user, `curl -fsSL --noproxy '*' ${route} -b cookies -c cookies ${flags} 'https://${DOMAIN}/${page}'`);
  };

  beforeAll(async () => {
    await hosts.createHosts();
    const [, gateway] = /via (\S+)/.exec(await hosts.on('vps', 'ip route show default'));
    rig = await startDomainRig(hosts.provider.folder, gateway);
    await rig.knot.point('blog', hosts.addresses.vps);
    await user.belt(`swarm adopt --yes root@${hosts.addresses.vps}`);
    appendFileSync(file('belt.cluster.yml'), `proxy: ${JSON.stringify(rig.settings)}\n`);

    await user.belt('stack init wordpress .');
    const base = await ensureImage(connect(OPTIONS), OPTIONS, AbortSignal.timeout(600_000));
    writeFileSync(file('.env'), `BASE=${base}\nTITLE=${TITLE}\n`);

    // WordPress must reach neither wordpress.org nor a public resolver.
    appendFileSync(file('wordpress/config.php'), "define('WP_HTTP_BLOCK_EXTERNAL', true);\n");
    const wordpress = { extra_hosts: [`${DOMAIN}:127.0.0.1`] };
    writeFileSync(file('compose.override.yaml'), JSON.stringify({ services: { wordpress } }));
  }, 1_800_000);
  afterAll(async () => {
    await rig?.stop();
    await hosts.close();
    await sh('docker', ['image', 'rm', '-f', 'wordpress-wordpress', 'wordpress-db']);
  });

  test('publishes port 80 without a domain', async () => {
    const config = await user.belt('stack config --override');
    expect(config).toMatch(/published: "?80/);
    expect(config).not.toContain('belt.domain');
  });

  test('is installed before its first visitor, and serves its domain, with HTTPS links', async () => {
    appendFileSync(file('.env'), `DOMAIN=${DOMAIN}\n`);
    expect(await user.belt('deploy --override --yes --timeout 20m')).toContain(`https://${DOMAIN}`);

    const account = `user_name=visitor&admin_password=theirs&admin_password2=theirs&admin_email=ops@${ZONE}`;
    const form = `-d '${account}' --data-urlencode 'weblog_title=${TITLE}'`;
    expect(await browse('wp-admin/install.php?step=2', form)).toContain('Already Installed');

    const home = await browse('');
    expect(home).toContain(`<title>${TITLE}`);
    expect(home).not.toContain(`http://${DOMAIN}`);
  });

  test('installs a plugin of 5 MB from a file', async () => {
    mkdirSync(file('greeting'));
    writeFileSync(file('greeting/greeting.php'), PLUGIN);
    writeFileSync(file('greeting/assets.bin'), randomBytes(5_000_000));
    await must(user, 'zip -qr greeting.zip greeting');

    await browse('wp-login.php', `-d 'log=admin&pwd=${readFileSync(file('secrets/admin_password'), 'utf8')}'`);
    const [, nonce] = /name="_wpnonce" value="(\w+)"/.exec(await browse('wp-admin/plugin-install.php?tab=upload'));
    const upload = `-F _wpnonce=${nonce} -F pluginzip=@greeting.zip`;
    const installed = await browse('wp-admin/update.php?action=upload-plugin', upload);
    expect(installed).toContain('Plugin installed successfully');

    const [activation] = /plugins\.php\?action=activate[^"]+/.exec(installed);
    await browse(`wp-admin/${activation.replaceAll('&amp;', '&')}`);
    expect(await browse('')).toContain('greeting is active');
  });

  test('a backup has the SQL dump', async () => {
    await user.belt('backup create --to safe --yes');
    await user.belt('backup extract latest --volume wordpress_db wordpress.sql --to dump');

    const dump = readFileSync(file('dump/wordpress.sql'), 'utf8');
    expect(dump).toContain(TITLE);
    expect(dump).toContain('-- Dump completed');
  });

  test('the site, its plugin, its login and its certificate survive the loss of the server', async () => {
    await sh('docker', ['kill', hosts.provider.container('vps')]);
    for (const name of ['secrets', 'wordpress', 'mariadb']) rmSync(file(name), { recursive: true });

    server = 'spare';
    await user.belt(`backup restore --from safe --onto root@${hosts.addresses.spare} --allow-data-loss --yes`);
    await rig.knot.point('blog', hosts.addresses.spare);

    const home = await until('the site answers', 120_000, () => browse(''));
    expect(home).toContain(`<title>${TITLE}`);
    expect(home).toContain('greeting is active');
    expect(await browse('wp-admin/plugins.php')).toContain('Deactivate Greeting');
    expect(rig.pebble.orders()).toBe(1);
  });
});
