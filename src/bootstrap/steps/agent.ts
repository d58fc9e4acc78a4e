import { readFile } from 'node:fs/promises';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';

import { renderShell } from '../../files/template.ts';
import type { BootstrapStep } from '../step.ts';

export const AGENT_PATH = '/opt/belt/belt-agent.mjs';

/** The agent's one file, compared by its checksum. */
export const agent: BootstrapStep = {
  id: 'agent',
  usesRuntime: () => true,
  check: (facts, wanted) => {
    const has = facts.files.get(AGENT_PATH);
    if (has === wanted.agent.sha256) return null;
    return has === undefined ? 'install the agent' : `replace the agent with version ${wanted.agent.version}`;
  },
  act: async (_facts, wanted) => {
    const { path, sha256 } = wanted.agent;
    if (wanted.delivery === 'link')
      return { script: renderShell('bootstrap/agent-link.sh', { target: path }), payload: [] };
    const bytes = await bundleBytes(path);
    return { script: renderShell('bootstrap/agent-upload.sh', { length: bytes.length, sha256 }), payload: [bytes] };
  },
};

/** Read and compressed once for all machines of a run. */
const bundles = new Map<string, Promise<Buffer>>();
function bundleBytes(path: string): Promise<Buffer> {
  const known = bundles.get(path) ?? readFile(path).then((bytes) => promisify(gzip)(bytes));
  bundles.set(path, known);
  return known;
}
