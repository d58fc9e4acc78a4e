/** Plans each cluster file from the templates and the docs, unmodified, against its fake cloud. */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';

import { startDigitalOcean } from '../fakes/digitalocean/service.ts';
import { startEc2 } from '../fakes/ec2/service.ts';
import { commandLine } from './command-line.ts';

/** Returns a file from `templates/clusters/`, or the first cluster file in a Markdown page. */
function fileOf(name: string): string {
  if (!name.endsWith('.md')) return readFileSync(`templates/clusters/${name}.cluster.yml`, 'utf8');
  return /^```yaml\n(cluster: shop\n[^`]+)```/m.exec(readFileSync(name, 'utf8'))?.[1] ?? '';
}

test.each([
  ['README.md', 'create web[1:40]', '0 → 43 machines'],
  ['docs/guides/cluster-file.md', 'create web[1:40]', '0 → 43 machines'],
  ['one-region', 'create mg[0:2]', '0 → 8 machines'],
  ['spot', 'create cattle[1:30]', '0 → 36 machines'],
  ['three-regions', 'create mg[0:4]', '0 → 17 machines'],
])(
  '%s can be planned unmodified',
  async (name, first, summary) => {
    const [digitalOcean, ec2] = [await startDigitalOcean({ token: 'right' }), await startEc2()];
    const cli = commandLine('', {
      DIGITALOCEAN_ACCESS_TOKEN: 'right',
      DIGITALOCEAN_API_URL: digitalOcean.apiUrl,
      AWS_ACCESS_KEY_ID: 'AKIAFAKE',
      AWS_SECRET_ACCESS_KEY: 'x',
      AWS_ENDPOINT_URL: ec2.url,
    });
    try {
      writeFileSync(path.join(cli.folder, 'belt.cluster.yml'), fileOf(name));
      const { exit, stdout, stderr } = await cli.belt('plan', '--progress', 'none');
      expect([exit, stderr]).toEqual([0, '']);
      expect(stdout.replace(/ {2,}/g, ' ')).toContain(` ${first} `);
      expect(stdout).toContain(summary);
    } finally {
      cli.remove();
      await digitalOcean.close();
      await ec2.close();
    }
  },
  600_000,
);

test('suggests the command that sets allow_from if the file omits it', async () => {
  const fake = await startDigitalOcean({ token: 'right' });
  const cli = commandLine('', { DIGITALOCEAN_ACCESS_TOKEN: 'right', DIGITALOCEAN_API_URL: fake.apiUrl });
  try {
    const file = fileOf('README.md').replace(/^allow_from.*\n/m, '');
    writeFileSync(path.join(cli.folder, 'belt.cluster.yml'), file);
    const { stderr } = await cli.belt('plan');
    expect(stderr).toMatch(/\nnext: belt cluster new shop && belt cluster update allow_from=me\n$/);
    await cli.belt('cluster', 'new', 'shop');
    await cli.belt('cluster', 'update', 'allow_from=203.0.113.7');
    expect(await cli.belt('plan')).toMatchObject({ exit: 0 });
  } finally {
    cli.remove();
    await fake.close();
  }
});
