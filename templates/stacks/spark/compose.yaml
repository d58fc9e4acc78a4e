name: spark

x-spark: &spark
  image: ${SPARK_IMAGE:-apache/spark:${SPARK_VERSION:-4.0.0}}
  entrypoint: [/opt/spark/bin/spark-class]

services:
  master:
    <<: *spark
    hostname: master
    command: [org.apache.spark.deploy.master.Master, --host, master]
    deploy:
      # Spark binds to the address of its own name, which a virtual IP address would not be.
      endpoint_mode: dnsrr

  worker:
    <<: *spark
    command: [org.apache.spark.deploy.worker.Worker, "spark://master:7077", --memory, "${WORKER_MEMORY:-1g}"]
    deploy:
      mode: global
      endpoint_mode: dnsrr
      placement:
        constraints: [node.role==worker]
