import { assert, cmd } from '../../errors.ts';
import { renderShell } from '../../files/template.ts';
import { type ConfigVerdict, evaluateConfig } from '../evaluate-config.ts';
import type { BootstrapStep, Deed } from '../step.ts';

/** Merges `engine_config` into daemon.json and reloads the engine. A restart stops containers, so it is opt-in. */
export const engineConfig: BootstrapStep = {
  id: 'engine-config',
  hint: cmd`belt cluster config`,
  check: ({ host }, { engine, asRoot, mayRestart }) => {
    if (host === null) return null;
    const verdict = evaluateConfig(host, engine, asRoot, mayRestart);
    if (verdict.do === 'refuse') return 'configure Docker Engine';
    if (verdict.do !== 'write') return null;
    const suffix = verdict.method === 'restart' ? ' and restart it' : '';
    return `set ${verdict.keys.join(', ')} in Docker Engine${suffix}`;
  },
  act: ({ host }, { engine, asRoot, mayRestart }) => {
    assert(host !== null, 'a simulated machine has no engine');
    const verdict = evaluateConfig(host, engine, asRoot, mayRestart);
    assert(verdict.do === 'write', 'preflight rejects an unusable configuration');
    return configDeed(verdict);
  },
};

export function configDeed({ text, managed, method }: Extract<ConfigVerdict, { do: 'write' }>): Deed {
  const bytes = Buffer.from(text);
  const record = Object.keys(managed).length === 0 ? '' : JSON.stringify(managed);
  const script = renderShell('bootstrap/engine-config.sh', { length: bytes.length, how: method, managed: record });
  return { script, payload: [bytes] };
}
