/** `npm run suite -- stock [COUNT] [DELAY_MS]`: starts stock servers for manual use, until Ctrl-C or SIGTERM. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';

import { ensureStockDisk } from './images.ts';
import { CONSOLE_ADDRESS } from './network.ts';
import { startOperator } from './operator.ts';
import { StockServers } from './servers.ts';

const [count = 1, delayMs = 100] = process.argv.slice(2).map(Number);
const stopped = Promise.withResolvers();
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, stopped.resolve);

const disk = await ensureStockDisk();
const operator = await startOperator();
const servers = new StockServers(disk, operator.keyFile, { delayMs });
try {
  await servers.open();
  const numbers = Array.from({ length: count }, (_, at) => at);
  await Promise.all(numbers.map((at) => servers.start(at)));

  const { network } = servers;
  const ssh = `ssh -F none -b ${CONSOLE_ADDRESS} -i ${operator.keyFile} -oStrictHostKeyChecking=no -oUserKnownHostsFile=/dev/null -oLogLevel=ERROR`;
  const lines = [
    ...Object.entries(operator.env).map(([name, value]) => `export ${name}='${value}'`),
    ...numbers.map((at) => `VPS${at}=${servers.addressOf(at)}`),
    `OPERATOR=${network.operator}`,
    `router() { nsenter --net=${network.namespace} "$@"; }`,
    ...numbers.map((at) => `vps${at}() { router ${ssh} admin@${network.addressesOf(at).private} "$@"; }`),
  ];
  const file = path.join(operator.home, 'env');
  writeFileSync(file, `${lines.join('\n')}\n`);

  for (const at of numbers) console.log(`vps${at}: ${Object.values(network.addressesOf(at)).join('  ')}`);
  console.log(`In another shell:\n  . ${file}; cd\n  belt swarm adopt admin@$VPS0\n  vps0 sudo ufw status`);
  console.log(`Ready. Press Ctrl-C or send SIGTERM to ${process.pid} to remove everything.`);
  await stopped.promise;
} finally {
  await servers.close();
  await operator.close();
}
