/** The agent's launch settings from its systemd unit, so that tests and benchmarks start it the same way. */
import { readFileSync } from 'node:fs';

const unit = readFileSync(new URL('../../templates/belt-agent.service', import.meta.url), 'utf8');
const wordsOf = (key: string): string[] =>
  unit.split('\n').flatMap((line) => (line.startsWith(`${key}=`) ? line.slice(key.length + 1).split(' ') : []));

/** The Node.js options, and the environment variables except the compile cache folder. */
export const LAUNCH_SETTINGS = {
  options: wordsOf('ExecStart').filter((word) => word.startsWith('--')),
  variables: Object.fromEntries(
    wordsOf('Environment')
      .filter((word) => !word.startsWith('NODE_COMPILE_CACHE='))
      .map((word) => word.split('=')),
  ) as Record<string, string>,
} as const;
