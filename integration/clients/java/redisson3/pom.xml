<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>redlock-proxy.clients</groupId>
    <artifactId>java</artifactId>
    <version>1</version>
  </parent>
  <artifactId>redisson3</artifactId>
  <description>Redisson before version 4.</description>

  <properties>
    <shared>redisson</shared>
  </properties>

  <dependencies>
    <dependency>
      <groupId>redlock-proxy.clients</groupId>
      <artifactId>suite</artifactId>
      <version>1</version>
    </dependency>
    <dependency>
      <groupId>org.redisson</groupId>
      <artifactId>redisson</artifactId>
      <version>3.52.0</version>
    </dependency>
    <dependency>
      <groupId>org.slf4j</groupId>
      <artifactId>slf4j-nop</artifactId>
      <version>2.0.20</version>
    </dependency>
  </dependencies>

  <build>
    <plugins>
      <plugin>
        <groupId>org.codehaus.mojo</groupId>
        <artifactId>build-helper-maven-plugin</artifactId>
      </plugin>
    </plugins>
  </build>
</project>
