/** Default-deny firewalls as owners set them up, and a service that shows whether traffic passes them. */
import path from 'node:path';
import { expect } from 'vitest';

import { writeWebContext } from './stack-images.ts';
import { sh, until } from './stage.ts';

const install = (packages) =>
  `apt-get update -qq; DEBIAN_FRONTEND=noninteractive apt-get install -qqy --no-install-recommends ${packages} >/dev/null`;

const NFTABLES_CONF = `flush ruleset
table inet filter {
  chain input {
    type filter hook input priority filter; policy drop;
    iif lo accept
    ct state established,related accept
    tcp dport 22 accept
  }
  chain forward { type filter hook forward priority filter; policy drop; }
  chain output { type filter hook output priority filter; }
}`;

const RULES_V4 = `*filter
:INPUT ACCEPT [0:0]
:FORWARD DROP [0:0]
-A INPUT -i lo -j ACCEPT
-A INPUT -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A INPUT -p tcp --dport 22 -j ACCEPT
-A INPUT -j REJECT --reject-with icmp-host-prohibited
COMMIT`;

export const FIREWALLS = {
  ufw: {
    setUp: `${install('ufw')}; ufw allow 22/tcp; ufw allow out 53; ufw allow out 80,443/tcp; ufw default deny outgoing; ufw --force enable`,
    reloads: ['ufw reload'],
    ownRules: 'ufw show added | grep -v belt',
  },
  nftables: {
    setUp: `${install('nftables')}; echo '${NFTABLES_CONF}' >/etc/nftables.conf; systemctl enable --now nftables`,
    reloads: ['systemctl reload nftables', 'systemctl restart nftables'],
    ownRules: 'cat /etc/nftables.conf; nft list table inet filter | grep -v belt',
  },
  firewalld: {
    setUp: `${install('firewalld')}; systemctl start firewalld`,
    reloads: ['firewall-cmd --reload'],
    ownRules: 'firewall-cmd --list-all --zone=public',
  },
  iptables: {
    setUp: `${install('iptables-persistent')}; echo '${RULES_V4}' >/etc/iptables/rules.v4; systemctl restart netfilter-persistent`,
    reloads: ['systemctl restart netfilter-persistent'],
    ownRules: 'cat /etc/iptables/rules.v4; iptables -S INPUT | grep -v BELT',
  },
};

const PAYLOAD = 'the-page-of-a-container';
const IMAGE = 'site.invalid/web:1';

/** Runs a script on a machine of `session`, whatever its firewall admits. */
export async function inside(session, name, script, input = '') {
  const output = await sh('docker', ['exec', '-i', session.container(name), 'sh', '-ec', script], {
    input,
    timeoutMs: 300_000,
  });
  expect(output.code, `${name}: ${script}\n${output.stderr}`).toBe(0);
  return output.stdout.trim();
}

export async function loadWebImage(session, names) {
  writeWebContext(path.join(session.folder, 'image'), PAYLOAD);
  const loads = names.map((name) => `docker exec -i ${session.container(name)} docker load <image.tar`);
  const built = await session.shell(
    `docker build -qt ${IMAGE} image && docker save -o image.tar ${IMAGE} && docker rmi ${IMAGE} && ${loads.join(' && ')}`,
  );
  expect(built.code, built.stderr).toBe(0);
}

export const START_WEB = `docker network create -d overlay --opt com.docker.network.driver.mtu=1370 site
  docker service create -d --name web --mode global --network site --endpoint-mode dnsrr --no-resolve-image \
    --stop-grace-period 1s --publish mode=host,target=80,published=8080 ${IMAGE}`;

/** Waits until each machine's container gets the page of every other one, and answers on its published port. */
export async function expectServing(session, addresses) {
  const fetchAll = `for ip in $(busybox nslookup -type=a tasks.web. | busybox sed -n 's/^Address: *\\(10\\.[0-9.]*\\)$/\\1/p'); do busybox timeout 3 busybox wget -qO- "http://$ip/"; echo; done`;
  for (const [name, address] of Object.entries(addresses)) {
    await until(`the container on ${name} reaches the others`, 180_000, async () => {
      const pages = await inside(session, name, 'docker exec -i "$(docker ps -qlf name=web)" busybox sh', fetchAll);
      return pages.split(PAYLOAD).length - 1 === Object.keys(addresses).length;
    });

    const response = await fetch(`http://${address}:8080/`, { signal: AbortSignal.timeout(10_000) });
    expect(await response.text(), name).toContain(PAYLOAD);
  }
}
