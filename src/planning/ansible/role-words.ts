/** The words with which an inventory names roles, in groups, hosts and variables. Pure. */
export const MANAGER = /^(manager|master|leader|controlplane)s?$/;
export const WORKER = /^(worker|agent|slave|minion)s?$/;
/** Words that say nothing about a role. A name that has only these is a group of the whole swarm. */
export const SWARM = /^(swarm|docker|cluster|kube|k[38]s|rke2?|node|host|server)s?$/;
export const RANK = /^(primary|secondary|main|first|initial|init|other|additional)$/;
export const DATABASE =
  /^(db|database|dbserver|pg|pg(sql|bouncer|pool)|psql|postgres(ql)?|patroni|sql|(my|ms)sql|maria(db)?|galera|mongo(db)?|redis|valkey|memcached|cassandra|clickhouse|elastic(search)?|opensearch|kafka|rabbit(mq)?|replica|standby)s?$/;
const INFRASTRUCTURE =
  /^(bastion|jump|jumphost|jumpbox|gateway|vpn|lb|loadbalancer|haproxy|nfs|nas|storage|workstation)s?$/;
export const OTHER_PURPOSE = new RegExp(`${DATABASE.source}|${INFRASTRUCTURE.source}`);

export const wordsOf = (name: string): string[] =>
  name
    .toLowerCase()
    .replace(/(control|load)[_-](plane|balancer)/, '$1$2')
    .split(/[^a-z\d]+/)
    .map((word) => (/^(k[38]s|rke2)$/.test(word) ? word : word.replace(/\d+$/, '')))
    .filter(Boolean);

export const mentions = (name: string, pattern: RegExp): boolean => wordsOf(name).some((word) => pattern.test(word));

export const NEGATION = /^(no|non|not|never|without|except|excluded?|skip|disabled?)$/;

/** Whether a name denies a role, as `non_managers` does. `non_prod_managers` denies only the environment. */
export function negates(name: string, role: RegExp): boolean {
  const words = wordsOf(name).filter((word) => !SWARM.test(word) && !RANK.test(word));
  return words.some(
    (word, at) => role.test(word) && [words[at - 1], words[at + 1]].some((next = '') => NEGATION.test(next)),
  );
}

export const means = (name: string, role: RegExp): boolean =>
  mentions(name, role) && wordsOf(name).every((word) => role.test(word) || SWARM.test(word) || RANK.test(word));
