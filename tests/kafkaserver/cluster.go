package kafkaserver

import (
	"crypto/rand"
	"fmt"
	"os"
	"slices"
	"strings"
)

// LaunchCluster starts n servers that are one cluster, each a broker and a controller, and waits until all serve. The caller stops
// each. A topic has n replicas unless its creator says otherwise. $KAFKA_ADDRESS is not used. Errors: as of Launch.
func LaunchCluster(n int, o Options) (servers []*Server, err error) {
	jars, err := Jars("kafka", o.Version)
	if err != nil {
		return nil, err
	}
	addresses, err := freeAddresses(2 * n)
	if err != nil {
		return nil, err
	}
	brokers, controllers := addresses[:n], addresses[n:]
	var voters []string
	for i, address := range controllers {
		voters = append(voters, fmt.Sprintf("%d@%s", i+1, address))
	}
	o.JVM = append(slices.Clone(o.JVM), "-Dcluster.id="+rand.Text()[:21]+"A") // 16 bytes in base64
	for i := 0; i < n && err == nil; i++ {
		s, own := &Server{}, o
		own.Properties = append([]string{
			fmt.Sprint("node.id=", i+1), "controller.quorum.voters=" + strings.Join(voters, ","), fmt.Sprint("default.replication.factor=", n),
		}, o.Properties...)
		servers = append(servers, s)
		if s.dir, err = os.MkdirTemp(o.Dir, "millstream-kafka-"); err == nil {
			err = s.launchAt(brokers[i], controllers[i], jars, own)
		}
	}
	for i := 0; i < n && err == nil; i++ {
		err = servers[i].await()
	}
	if err == nil {
		return servers, nil
	}
	var logs strings.Builder
	for _, s := range servers {
		logs.WriteString(s.Log())
		s.Stop()
	}
	return nil, fmt.Errorf("start %d servers of Apache Kafka: %w\n%s", n, err, &logs)
}
