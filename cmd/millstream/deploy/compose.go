package deploy

import (
	"crypto/rand"
	_ "embed"
	"errors"
	"fmt"
)

// Where Kafka clients run. A node advertises one address, which must be reachable from there.
const (
	OnHost       = "host"
	InContainers = "containers"
)

// Compose describes a cluster of containers on one machine.
type Compose struct {
	Cluster
	KafkaClients string // OnHost or InContainers
}

// maxContainers keeps the published ports of each listener within a range of ten.
const maxContainers = 9

//go:embed compose.yaml.tmpl
var composeFile string

// container is one node, with its published ports on the host.
type container struct {
	Name, Advertised        string
	Kafka, GRPC, NATS, HTTP int // Kafka is 0 if it is not published
}

// Text returns the file, with a new random secret. The error names each invalid value.
func (c Compose) Text() (string, error) {
	var clients error
	if c.KafkaClients != OnHost && c.KafkaClients != InContainers {
		clients = fmt.Errorf("--kafka-clients %.80q is neither %s nor %s", c.KafkaClients, OnHost, InContainers)
	}
	if err := errors.Join(c.check(maxContainers), clients); err != nil {
		return "", err
	}
	host := func(i int) string { return fmt.Sprintf("%s-%d", c.Name, i+1) }
	var all []container
	for i := range c.Members {
		m := container{Name: host(i), Advertised: host(i) + ":9092", GRPC: 7070 + i, NATS: 4222 + i, HTTP: 8080 + i}
		if c.KafkaClients == OnHost {
			m.Kafka = 9092 + i
			m.Advertised = fmt.Sprint("127.0.0.1:", m.Kafka)
		}
		all = append(all, m)
	}
	return fill(composeFile, struct {
		Compose
		Containers   []container
		Join, Secret string
	}{c, all, c.join(host), rand.Text()})
}
