<!-- Names what tests/foreign/fetch copies: the JDBC driver of PostgreSQL. -->
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>io.millstream.tests</groupId>
  <artifactId>postgres</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>org.postgresql</groupId>
      <artifactId>postgresql</artifactId>
      <version>42.7.13</version>
    </dependency>
  </dependencies>
</project>
