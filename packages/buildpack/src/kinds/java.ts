import type { Recipe } from '../providers/recipe.ts'

/** Spring Boot, Quarkus and Micronaut each have their own name for the port. */
const RUN_JAR = 'java -Dserver.port=$PORT -Dquarkus.http.port=$PORT -Dmicronaut.server.port=$PORT -jar'
const JAVA_MEM = 'mem: 1024'

/** Tomcat's ports are in its configuration. The second one only takes the order to stop. */
const FREE_TOMCAT_PORTS = `sed -i 's/port="8080"/port="\${port.http}"/; s/port="8005"/port="-1"/' conf/server.xml`

export const JAVA: readonly Recipe[] = [
  {
    name: 'Maven',
    file: /^pom\.xml$/,
    lines: ({ has, read }) => [
      `build: ${has('mvnw') ? 'sh mvnw' : 'mvn'} -B -DskipTests package`,
      `cmd: ${RUN_JAR} ${read('pom.xml').includes('quarkus') ? 'target/quarkus-app/quarkus-run.jar' : '$(ls -S target/*.[jw]ar | head -1)'}`,
      JAVA_MEM,
    ],
  },
  {
    name: 'Gradle',
    file: /^(?:build|settings)\.gradle(?:\.kts)?$/,
    lines: ({ has }) => [
      `build: ${has('gradlew') ? 'sh gradlew' : 'gradle'} --no-daemon assemble`,
      `cmd: ${RUN_JAR} $(ls -S ${has('build.gradle') || has('build.gradle.kts') ? '' : '*/'}build/libs/*.jar | head -1)`,
      JAVA_MEM,
    ],
  },
  {
    name: 'Tomcat',
    file: /^bin\/catalina\.sh$/,
    lines: () => [
      `build: ${FREE_TOMCAT_PORTS}`,
      'cmd: CATALINA_OPTS="-Dport.http=$PORT $CATALINA_OPTS" exec sh bin/catalina.sh run',
      JAVA_MEM,
    ],
  },
  {
    name: 'Java',
    file: /^[\w.-]+\.jar$/,
    lines: ({ paths }) => [`cmd: ${RUN_JAR} ${paths.find(path => /^[\w.-]+\.jar$/.test(path))}`],
  },
]
