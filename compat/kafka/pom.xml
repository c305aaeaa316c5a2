<!-- Apache Kafka (kafka.version), its tools, Streams and Connect: the jars that `kafka` runs. Not a build: only a list to fetch. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>reference</groupId>
  <artifactId>kafka-dist</artifactId>
  <version>4.4.0</version>
  <packaging>pom</packaging>
  <properties><kafka.version>4.4.0</kafka.version></properties>
  <dependencies>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka_2.13</artifactId><version>${kafka.version}</version></dependency>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka-tools</artifactId><version>${kafka.version}</version></dependency>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka-clients</artifactId><version>${kafka.version}</version></dependency>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka-streams</artifactId><version>${kafka.version}</version></dependency>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>connect-runtime</artifactId><version>${kafka.version}</version></dependency>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>connect-json</artifactId><version>${kafka.version}</version></dependency>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>connect-transforms</artifactId><version>${kafka.version}</version></dependency>
    <dependency><groupId>org.apache.logging.log4j</groupId><artifactId>log4j-slf4j-impl</artifactId><version>2.25.5</version></dependency>
  </dependencies>
  <profiles>
    <profile>
      <!-- The file connectors and MirrorMaker 2 run only on a Connect runtime of the same version. -->
      <id>file-connectors</id>
      <dependencies>
        <dependency><groupId>org.apache.kafka</groupId><artifactId>connect-file</artifactId><version>${kafka.version}</version></dependency>
        <dependency><groupId>org.apache.kafka</groupId><artifactId>connect-mirror</artifactId><version>${kafka.version}</version></dependency>
      </dependencies>
    </profile>
  </profiles>
</project>
