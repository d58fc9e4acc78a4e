/** Responds with the client's source address, like a public IP lookup service. Usage: `echo.ts ADDRESS PORT`. */
import { createServer } from 'node:http';

const [address = '', port = ''] = process.argv.slice(2);
createServer((request, reply) => void reply.end(`${request.socket.remoteAddress}\n`)).listen(Number(port), address);
