/** The journal during an outage. These clusters have three managers. */
import { byBob, killed, ok, run, start, wait } from './steps.ts';

const JOURNAL = 'swarm journal';
const killedAt = (belt, change) => ({ ...run(belt, 'killed'), during: { change, step: { do: 'kill' } } });

export const JOURNAL_STORIES = {
  'the journal has the command that cost the quorum': [
    start('db'),
    ok('rm mg0 mg1 --allow-quorum-loss'),
    run(JOURNAL, 5, 'belt rm +mg\\[0:1\\] +done', 'may be incomplete'),
    // The colleague only has what the managers stored before the machines were destroyed.
    byBob(run(JOURNAL, 5, 'belt rm +mg\\[0:1\\] +begun')),
    ok('swarm rebuild --create'),
    byBob(ok(JOURNAL, 'belt rm +mg\\[0:1\\] +done', 'belt swarm rebuild .* done .* rebuild the swarm from mg2$')),
  ],
  'the journal has a command that ran without quorum, at its time': [
    start('db'),
    { do: 'power-off', node: 'mg0' },
    { do: 'power-off', node: 'mg1' },
    wait(30),
    ok('kill node3'),
    { do: 'power-off', node: 'mg2' },
    run(JOURNAL, 5, 'belt kill +node3 +done', '!stack deploy'),
    wait(7_200),
    ok('recover'),
    byBob(ok(JOURNAL, '02:0\\d:\\d\\dZ +belt kill +node3 +done[^]*04:0\\d:\\d\\dZ +belt recover .* are powered off')),
  ],
  'the journal has both values of each setting': [
    ok('cluster update protected=true'),
    byBob(ok('cluster update protected=false')),
    ok(JOURNAL, 'protected: \\(unset\\) -> true', 'protected: true -> false'),
  ],
  'the journal names the nodes of a recovery': [
    start('db'),
    ok('rm mg0 mg1 --allow-quorum-loss'),
    { do: 'power-off', node: 'node3' },
    ok('recover'),
    ok(JOURNAL, 'belt recover +node\\[1:3\\],mg\\[0:2\\] +done'),
  ],
  'the journal shows an interrupted run': [
    start('db'),
    killedAt('kill node3', 1),
    ok(JOURNAL, 'belt kill +node3 +interrupted'),
    byBob(ok(JOURNAL, 'belt kill +node3 +interrupted')),
    killed('volume move shop_data node2'),
    ok(JOURNAL, 'volume move .* interrupted'),
    wait(100),
    byBob(ok(JOURNAL, 'volume move .* interrupted')),
    ok('volume move shop_data node2'),
  ],
};
