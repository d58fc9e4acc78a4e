import { hash } from 'node:crypto';

import { renderFile, renderShell } from '../../files/template.ts';
import { DIRECT } from '../desired-state.ts';
import type { BootstrapStep, Deed } from '../step.ts';

const PATH = '/etc/systemd/system/docker.service.d/belt-proxy.conf';

/** Configures `machine_proxy` for packages, the engine and images on machines without direct internet access. */
export const proxy: BootstrapStep = {
  id: 'proxy',
  check: ({ host, service, files, unfinished }, { engine }) => {
    if (host === null || service !== 'systemd' || engine.kind === 'none') return null;

    const sha256 = engine.proxy === undefined ? undefined : hash('sha256', unitOf(engine.proxy));
    if (files.get(PATH) === sha256 && !unfinished.includes('proxy')) return null;

    if (engine.proxy === undefined) return 'stop using the proxy for packages and images';
    return `use the proxy ${engine.proxy} for packages and images`;
  },
  act: (_facts, { engine }) => {
    if (engine.proxy !== undefined) return proxyDeed(engine.proxy);
    return { script: renderShell('bootstrap/proxy-remove.sh') + renderShell('bootstrap/proxy-apply.sh'), payload: [] };
  },
};

export function proxyDeed(url: string): Deed {
  const { hostname, port } = new URL(url);
  const unit = unitOf(url);
  const variables = { proxy: url, host: hostname, port: port || '80', direct: DIRECT, length: unit.length };
  const script = renderShell('bootstrap/proxy.sh', variables) + renderShell('bootstrap/proxy-apply.sh');
  return { script, payload: [unit] };
}

const unitOf = (url: string): Buffer => Buffer.from(renderFile('engine-proxy.conf', { proxy: url, direct: DIRECT }));
