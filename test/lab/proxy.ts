/** A corporate-style web proxy for CONNECT and absolute-URL requests. Usage: `proxy.ts ADDRESS PORT`. */
import { createServer, request } from 'node:http';
import { connect } from 'node:net';

const [address = '', port = ''] = process.argv.slice(2);
const server = createServer((incoming, reply) => {
  const to = URL.canParse(incoming.url ?? '') ? new URL(incoming.url ?? '') : null;
  if (to === null) return void reply.writeHead(400).end();
  const { method, headers } = incoming;
  const upstream = request(to, { method, headers }, (response) => {
    reply.writeHead(response.statusCode ?? 502, response.headers);
    response.pipe(reply);
  });
  upstream.on('error', () => reply.writeHead(502).end());
  incoming.pipe(upstream);
});
server.on('connect', ({ url = '' }, client, head) => {
  const [host = '', to = '443'] = url.split(':');
  const upstream = connect(Number(to), host, () => {
    client.write('HTTP/1.1 200 OK\r\n\r\n');
    upstream.write(head);
    client.pipe(upstream).pipe(client);
  });
  upstream.on('error', () => client.destroy());
  client.on('error', () => upstream.destroy());
});
server.listen(Number(port), address);
