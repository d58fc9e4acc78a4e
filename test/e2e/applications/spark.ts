/** The `spark` template, on an image of conda-forge's pyspark and the host's Java. */
import { afterAll, expect, test } from 'vitest';

import { must } from './kit.ts';

const IMAGE = 'belt-test-spark';
/** Leaves out the largest libraries that a batch job does not load. */
const ASSEMBLE = `java=$(realpath /usr/lib/jvm/java-*-openjdk-*/ | head -1)
libraries=$(ldd /bin/bash $java/bin/java $java/lib/server/libjvm.so $java/lib/libzip.so 2>/dev/null | grep -oE '[[:space:]]/lib\\S+' | sort -u)
rm -rf root; mkdir -p root/bin root/usr/bin root/tmp root/etc
cp /bin/busybox /bin/bash root/bin; ln -s /bin/busybox root/usr/bin/env
for name in $(busybox --list); do [ -e root/bin/$name ] || ln -s busybox root/bin/$name; done
echo root:x:0:0::/:/bin/sh >root/etc/passwd
# A shuffle loads zstd from a jar, which requires libpthread.
cp -L --parents $libraries /lib/*/libpthread.so.0 root; cp -r --parents /etc/java-*-openjdk root
tar -c -C root . -C / --exclude={jmods,'classes*.jsa',ct.sym,'*.zip','rocksdb*','hive*','spark-hive*',connect-repl,'spark-mllib*','spire*','spark-connect*','kubernetes*','breeze*'} \\
  --transform 's|^opt/belt-spark.*/pyspark/|opt/spark/|' \${java#/} $(cd /; find opt/belt-spark -path '*/pyspark/bin' -o -path '*/pyspark/jars') |
  docker import -c "ENV JAVA_HOME=$java SPARK_HOME=/opt/spark SPARK_SCALA_VERSION=2.13 JAVA_TOOL_OPTIONS=-XX:TieredStopAtLevel=1" - ${IMAGE}`;
/** The two tasks of a barrier stage run at the same time, and the shuffle then sends rows between their workers. */
const JOB = `val tagged = sc.range(1, 1001, 1, 2).barrier().mapPartitions(_.map((sys.env("NODE"), _))).cache()
val nodes = tagged.keys.distinct().collect().sorted.mkString(",")
println("sum=" + tagged.repartition(2).values.reduce(_ + _) + " on " + nodes)
`;

export function spark(cluster) {
  afterAll(async () => {
    await cluster.belt('stack rm spark --yes');
    await cluster.shell(`rm -rf spark root; docker image rm ${IMAGE}`);
  });

  test('the workers of two nodes compute one job', async () => {
    await must(cluster, `docker image inspect ${IMAGE} >/dev/null && exit\n${ASSEMBLE}`);
    await cluster.belt('stack init spark');
    cluster.write('spark/.env', `SPARK_IMAGE=${IMAGE}\n`);
    // The master shares a worker's node, so that only two nodes pull the large image.
    cluster.write('spark/test.yaml', {
      services: {
        worker: { environment: { NODE: '{{.Node.Hostname}}' } },
        master: { deploy: { placement: { constraints: ['node.hostname==node1'] } } },
      },
    });
    await cluster.belt('deploy -c spark/compose.yaml -c spark/test.yaml --timeout 15m');

    const shell = '/opt/spark/bin/spark-shell --master spark://master:7077 --executor-cores 1';
    const { stdout, stderr } = await cluster.tried(`service exec -i spark_master -- ${shell}`, JOB);
    expect(stdout, stderr).toContain('sum=500500 on node1,node2');
  });
}
