/** A corporate-style web proxy for CONNECT and absolute-URL requests. Usage: `proxy.ts ADDRESS PORT`. */
import { createServer, request } from 'node:http';
import { connect } from 'node:net';

const [address = '', port = ''] = process.argv.slice(2);
const server = createServer((incoming, reply) => {
  const to = URL.canParse(incoming.url ?? '') ? new URL(incoming.url ?? '') : null;
  if (to === null) return void reply.writeHead(400).end();
  const { method, headers } = incoming;
  const onward = request(to, { method, headers }, (answer) => {
    reply.writeHead(answer.statusCode ?? 502, answer.headers);
    answer.pipe(reply);
  });
  onward.on('error', () => reply.writeHead(502).end());
  incoming.pipe(onward);
});
server.on('connect', ({ url = '' }, client, head) => {
  const [host = '', to = '443'] = url.split(':');
  const onward = connect(Number(to), host, () => {
    client.write('HTTP/1.1 200 OK\r\n\r\n');
    onward.write(head);
    client.pipe(onward).pipe(client);
  });
  onward.on('error', () => client.destroy());
  client.on('error', () => onward.destroy());
});
server.listen(Number(port), address);
