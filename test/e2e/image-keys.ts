/** A Dockerfile with `COPY .` beside `.belt`, on an adopted swarm whose tasks run on beta. */
import { appendFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect } from 'vitest';

import { writeWebContext } from './stack-images.ts';
import { BELT } from '../program.ts';

const COMPOSE = 'services: { web: { build: ., image: keys.invalid/web, stop_signal: SIGKILL } }';
const DEPLOY = 'deploy site --healthy-for 1s';
/** Counts the lines of private keys in all layers of the running image. */
const COUNT_KEYS = `docker save -o /root/site.tar "$(docker inspect -f '{{.Image}}' $(docker ps -qf name=site_web))" &&
  { grep -acE 'PRIVATE KEY|AGE-SECRET-KEY' /root/site.tar || [ $? = 1 ]; rm /root/site.tar; }`;

export async function expectKeysStayLocal(swarm) {
  const { user } = swarm;
  const shell = async (command) => {
    const { code, stdout, stderr } = await user.shell(command);
    expect(code, stderr).toBe(0);
    return stdout;
  };
  writeWebContext(user.folder, 'site');
  writeFileSync(path.join(user.folder, 'compose.yaml'), COMPOSE);
  appendFileSync(path.join(user.folder, 'Dockerfile'), 'COPY . /www\n');
  // The test's project is also its home directory.
  const home = '.ssh\n.cache\n.config\n.docker\n.local\n';
  appendFileSync(path.join(user.folder, '.dockerignore'), home);

  await user.belt(DEPLOY);
  expect(await swarm.on('beta', COUNT_KEYS)).toBe('0');
  const files = await swarm.on('beta', 'docker exec $(docker ps -qf name=site_web) ls -A /www');
  expect(files).toContain('compose.yaml');
  expect(files).not.toContain('.belt');

  // Someone else builds without belt's patterns, and deletes the keys in a later layer.
  writeFileSync(path.join(user.folder, '.dockerignore'), home);
  appendFileSync(path.join(user.folder, 'Dockerfile'), 'RUN rm -rf /www/.belt\n');
  await shell('docker build -qt keys.invalid/web .');
  const stored = await user.belt('image ls --json');
  expect(await user.tried(`${DEPLOY} --no-build`)).toMatchObject({
    code: 5,
    stderr: expect.stringMatching(/Added \*\*\/\.belt.*\/www\/\.belt\/default\/ca\.key.*rebuild/s),
  });
  expect(await user.tried('image push keys.invalid/web')).toMatchObject({ code: 5, stdout: '' });
  expect(await user.belt('image ls --json')).toBe(stored);

  // belt uploads a key that it does not know. That key then becomes a cluster's, which gives a stored image with a leak.
  await shell("ssh-keygen -qt ed25519 -N '' -f later");
  await user.belt(`${DEPLOY} --build`);
  await shell('mkdir .belt/staging && mv later .belt/staging/ssh_key');
  const doctor = await user.shell(`XDG_CACHE_HOME=$PWD/.cache/empty "${BELT}" doctor --json`);
  expect(JSON.parse(doctor.stdout)).toContainEqual(
    expect.objectContaining({
      finding: 'exposed key',
      message: expect.stringMatching(/www\/later.*staging/),
      next: 'belt ssh-key rotate',
    }),
  );
  for (const command of [`${DEPLOY} --no-build`, 'stack rollback site 2 --healthy-for 1s'])
    expect(await user.tried(command)).toMatchObject({ code: 0, stderr: expect.stringContaining('/www/later') });

  await user.belt('stack rm site --yes');
  await shell('rm -r .belt/staging compose.yaml && docker rmi keys.invalid/web');
}
