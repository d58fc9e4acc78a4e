/** Requests that belt's own commands never send, made with a token for stack `blog` beside stack `shop`. */
import { expect } from 'vitest';
import { withToken } from '../../src/operations/tokens/use-token.ts';
import { createRelease, finishRelease, readReleases } from '../../src/swarm/stacks/releases.ts';
import { SILENT } from '../../src/workspace/listener.ts';
import { withSwarm } from '../../src/workspace/swarm-session.ts';
import { Workspace } from '../../src/workspace/workspace.ts';

export function asToken({ folder: cwd, env }, act) {
  const outer = new Workspace({ cwd, env, now: Date.now, signal: new AbortController().signal }, SILENT, {}, 'test');
  return withToken(outer, (ports, choice) => {
    const ws = new Workspace(ports, SILENT, choice, 'test');
    return withSwarm(ws, ws.cluster(), act);
  });
}

/** `container` is one of shop's on beta. */
export async function expectConfined(api, container) {
  const send = (method, path, body = undefined) => api.engine({ method, path, body });
  const { Spec, Version } = await send('GET', '/services/blog_db');
  const update = (task) =>
    send('POST', `/services/blog_db/update?version=${Version.Index}`, {
      ...Spec,
      TaskTemplate: { ...Spec.TaskTemplate, ...task },
    });
  const mount = (Type, Source) =>
    update({ ContainerSpec: { ...Spec.TaskTemplate.ContainerSpec, Mounts: [{ Type, Source, Target: '/x' }] } });
  const refusals = [
    [() => send('GET', '/swarm'), 'GET /swarm'],
    [() => send('GET', '/services/shop_db'), 'another stack'],
    [() => send('DELETE', '/secrets/shop_password'), 'another stack'],
    [() => send('POST', '/services/shop_db/update?version=1', Spec), 'another stack'],
    [
      () => api.engineOn(api.endpoint('beta'), { method: 'GET', path: `/containers/${container}/json` }),
      'another stack',
    ],
    [() => mount('bind', '/srv'), 'bind=/srv'],
    [() => mount('volume', 'shop_data'), 'another stack'],
    [() => update({ Networks: [{ Target: 'host' }] }), 'network=host'],
    [() => update({ Networks: [{ Target: 'shop_default' }] }), 'network=shop_default'],
    [() => update({ Future: true }), 'Future'],
    [() => api.cluster('token.show', { role: 'worker' }), 'operator'],
    [() => api.cluster('notes.read', { name: 'groups' }), 'groups'],
    [() => api.cluster('notes.write', { name: 'data', text: '{}', revision: 0 }), 'data'],
    [() => api.cluster('volumes.pin', { node: 'alpha', volumes: ['shop_data'] }), 'another stack'],
    [() => api.cluster('volumes.pin', { node: 'alpha', volumes: ['blog_data'] }), 'cannot move'],
  ];
  for (const [request, why] of refusals)
    await expect(request()).rejects.toMatchObject({ code: 'forbidden', message: expect.stringContaining(why) });
  for (const path of ['/services', '/tasks', '/secrets', '/configs', '/networks']) {
    const list = JSON.stringify(await send('GET', path));
    expect(list, path).toContain('blog');
    expect(list, path).not.toMatch(/shop[_"]/);
  }
  for (const answer of [
    await api.node('alpha', 'node.data-reports', {}),
    await api.cluster('notes.read', { name: 'data-0' }),
  ])
    expect(JSON.stringify(answer)).not.toContain('shop_');
  // What Docker returns for a service can be sent back, as a rollback does.
  await update({});

  const [release] = await readReleases(api, 'blog');
  const { web } = release.file.services;
  web.volumes.push({ type: 'bind', source: '/srv', target: '/srv', read_only: true });
  for (const key of Object.keys(web.deploy.labels)) web.deploy.labels[key] = 'edited';
  await finishRelease(api, await createRelease(api, 'blog', { ...release, number: 9 }), 'deployed');
}
