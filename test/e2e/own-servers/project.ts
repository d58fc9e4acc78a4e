/** Commands inside a project, and a colleague who lacks its secret files. */
import { rmSync } from 'node:fs';
import { expect, test } from 'vitest';

import { BELT } from '../../program.ts';

export function project(site) {
  test('refuses an outdated secret, and deploys without the file', async () => {
    const { user } = site;
    site.write('password', 'second');
    expect(await user.belt('deploy --healthy-for 1s')).toContain(`${site.addresses.vps1}:8080/tcp`);
    site.write('password', 'first');
    expect(await user.tried('deploy --yes')).toMatchObject({
      code: 5,
      stderr: expect.stringMatching(/password would return.*release 1.*--keep-secrets/s),
    });

    rmSync(site.file('password'));
    expect(await user.tried('deploy')).toMatchObject({ code: 2, stderr: expect.stringContaining('--keep-secrets') });
    expect((await site.json('deploy --keep-secrets --dry-run')).changes).toMatchObject([{ change: 'unchanged' }]);

    await user.shell('git init -q && git add . && git -c user.name=a -c user.email=a@b.invalid commit -qm first');
    const token = `BELT_TOKEN=$("${BELT}" stack token ci --stack site)`;
    const deployed = await user.shell(`${token} EDITION=2 "${BELT}" deploy --keep-secrets --healthy-for 1s`);
    expect(deployed.code, deployed.stderr).toBe(0);
    expect(await site.cat('/run/secrets/password')).toBe('second');
  });

  test("defaults to the project's stack", async () => {
    const { user } = site;
    site.write('password', 'staging');
    site.write('staging.env', 'PORT=8081');
    await user.belt('deploy staging --env-file staging.env --healthy-for 1s');

    const commit = (await user.shell('git rev-parse HEAD')).stdout.trim();
    expect((await site.json('stack history')).filter(({ live }) => live)).toMatchObject([{ release: 3, commit }]);
    for (const command of ['stack ps', 'service ps', 'service ps web'])
      expect(await site.json(command)).toMatchObject([{ service: 'site_web' }]);
    expect(await site.json('stack rollback --dry-run')).toMatchObject({ stack: 'site' });
    expect(await site.json('stack rollback staging 1 --dry-run')).toMatchObject({ stack: 'staging' });
    expect(await site.cat('/run/secrets/password')).toBe('second');
    await user.belt('service logs');
    expect((await user.tried('logs web')).stderr).toContain('belt service logs web');
    await user.belt('stack rm staging --yes');
  });
}
