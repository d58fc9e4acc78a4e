/** restic stores a volume as one pack. It makes its requests to belt's relay, through the session's stdout. */
import { hash } from 'node:crypto';

import { clock } from '../runtime/clock.ts';
import { dialHttp2 } from '../runtime/http.ts';
import { ShellExit } from './shell-exit.ts';

const sha256 = (text) => hash('sha256', text);

export async function startRestic(session) {
  session.print('belt-ready\n');
  const relay = await dialHttp2(session.print);

  const send = async (method, path, text = '') => {
    const { status, content } = await relay.send(method, path, text);
    if (status >= 300 || (method === 'GET' && !path.endsWith('/') && !path.endsWith(sha256(content))))
      throw new ShellExit(`${method} ${path} returned ${status}`);
    return content;
  };
  const save = (type, text) => send('POST', `/${type}/${sha256(text)}`, text).then(() => sha256(text));
  const names = async (type) => JSON.parse(await send('GET', `/${type}/`)).map(({ name }) => name);
  const packOf = async (id) => JSON.parse(await send('GET', `/snapshots/${id}`)).pack;

  return {
    init: () => save('keys', `${clock.now}`).then(() => send('POST', '/config', 'config')),
    backup: async (read) => {
      const indexes = await names('index');
      const pack = await save('data', await read());
      if (indexes.length === 0) await save('index', pack);
      await save('snapshots', JSON.stringify({ pack, at: clock.now }));
    },
    restore: async (id) => send('GET', `/data/${await packOf(id)}`),
    prune: async () => {
      await names('index');
      const used = await Promise.all((await names('snapshots')).map(packOf));
      for (const pack of await names('data')) if (!used.includes(pack)) await send('DELETE', `/data/${pack}`);
    },
  };
}
