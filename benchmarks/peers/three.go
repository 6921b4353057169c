package main

import (
	"cmp"
	"fmt"
	"net"
	"net/url"
	"path/filepath"
	"strings"
	"time"

	natsserver "github.com/nats-io/nats-server/v2/server"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cmd/millstream/load"
	"github.com/millstream-io/millstream/tests/harness"
)

// Three servers that are one cluster run in one process, so that their CPU time is counted together.
const (
	millThree     = "millstream-kafka-3"
	millThreeNATS = "millstream-nats-3"
	jsThree       = "jetstream-r3-sync-always"
)

// threes are the subjects of the trials for clusters.
func (c settings) threes() []peer {
	if c.set == replicatedSet {
		return nil
	}
	return []peer{
		{millThree, "three nodes, topics with three replicas, driven by franz-go", fsync, true, "", c.role("three", "kafka"),
			func(p *harness.Process) load.Door { return load.Kafka{Brokers: strings.Split(p.Kafka, ",")} }},
		{jsThree, "three JetStream servers, R3 on files, sync always, asynchronous publishes", fsync, true, "", c.role("jetstream3"),
			func(p *harness.Process) load.Door { return load.NATS{Address: p.Kafka, Replicas: 3} }},
	}
}

// serveThree runs three nodes until it is killed. Their listener is for NATS or for Kafka.
func serveThree(forNATS bool, dir string) error {
	links, err := harness.FreeAddresses(3)
	if err != nil {
		return err
	}
	var configs []cluster.Config
	for i, link := range links {
		c := cluster.Config{DataDir: filepath.Join(dir, fmt.Sprint(i)), Kafka: "127.0.0.1:0", Link: link, Join: links}
		if forNATS {
			c.Kafka, c.NATS = "", c.Kafka
		}
		configs = append(configs, c)
	}
	members, err := clustertest.Launch(configs...)
	if err != nil {
		return err
	}
	var doors []string
	for _, m := range members {
		doors = append(doors, cmp.Or(m.NATSAddr(), m.KafkaAddr()))
	}
	fmt.Println(strings.Join(doors, ","))
	select {}
}

// serveJetStreamThree runs three NATS servers with JetStream until it is killed. They are ready when one leads the others.
func serveJetStreamThree(dir string) error {
	routes, err := harness.FreeAddresses(3)
	if err != nil {
		return err
	}
	var all []*url.URL
	for _, r := range routes {
		all = append(all, &url.URL{Scheme: "nats", Host: r})
	}
	servers := make([]*natsserver.Server, 3)
	var doors []string
	for i := range servers {
		at, err := net.ResolveTCPAddr("tcp", routes[i])
		if err != nil {
			return err
		}
		servers[i], err = natsserver.NewServer(&natsserver.Options{
			ServerName: fmt.Sprint("s", i), Host: "127.0.0.1", Port: natsserver.RANDOM_PORT, JetStream: true,
			StoreDir: filepath.Join(dir, fmt.Sprint(i)), SyncAlways: true, NoLog: true, NoSigs: true, MaxPayload: 8 << 20,
			Cluster: natsserver.ClusterOpts{Name: "three", Host: "127.0.0.1", Port: at.Port}, Routes: all,
		})
		if err != nil {
			return err
		}
		servers[i].Start()
	}
	for _, s := range servers {
		if !s.ReadyForConnections(10 * time.Second) {
			return fmt.Errorf("no NATS server after 10 s")
		}
		doors = append(doors, s.Addr().String())
	}
	for limit := time.Now().Add(30 * time.Second); !led(servers); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(limit) {
			return fmt.Errorf("JetStream has no leader after 30 s")
		}
	}
	fmt.Println(strings.Join(doors, ","))
	select {}
}

// led reports whether one server is the leader and sees all three.
func led(servers []*natsserver.Server) bool {
	for _, s := range servers {
		if s.JetStreamIsLeader() && len(s.JetStreamClusterPeers()) == len(servers) {
			return true
		}
	}
	return false
}
