<!-- Names what tests/foreign/fetch copies: the FileStream connectors as a plugin. Those of 4.4.0 could not be had, and the older ones
     need a class of their own kafka-clients. -->
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>io.millstream.tests</groupId>
  <artifactId>connectfile</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>org.apache.kafka</groupId>
      <artifactId>connect-file</artifactId>
      <version>${kafka.version}</version>
    </dependency>
  </dependencies>
</project>
