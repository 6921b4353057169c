package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
)

// NamedListener is an additional listener for Kafka clients.
type NamedListener struct {
	// Name is the same on all nodes: letters, digits, '-' and '_'.
	Name string
	// Address is the "host:port" to listen on, under the rules of Config.Kafka.
	Address string
	// Advertised is the "host:port" that the listener's clients are given. Empty means Address.
	Advertised string
}

// namedListener is a NamedListener that is open.
type namedListener struct {
	name     string
	listener net.Listener
	server   *door
	served   bool
}

type namedListeners []*namedListener

var listenerName = regexp.MustCompile(`^[A-Za-z0-9_-]{1,64}$`)

// validateAdvertised reports errors in the named listeners, and in the advertised addresses of gRPC and NATS.
func (c Config) validateAdvertised(bad func(field, format string, args ...any)) {
	dialable := func(field, address string) {
		host, _, err := net.SplitHostPort(address)
		if err != nil || host == "" || net.ParseIP(host).IsUnspecified() || strings.ContainsAny(address, ",= ") {
			bad(field, "%q is no host:port that a client can dial", address)
		}
	}
	if c.AdvertisedGRPC != "" {
		dialable("AdvertisedGRPC", c.AdvertisedGRPC)
	}
	if c.AdvertisedNATS != "" {
		dialable("AdvertisedNATS", c.AdvertisedNATS)
	}
	if len(c.KafkaListeners) > 0 && c.Kafka == "" && c.KafkaListener == nil {
		bad("KafkaListeners", "they come beside the default listener, and Kafka is empty")
	}
	for i, l := range c.KafkaListeners {
		twice := slices.ContainsFunc(c.KafkaListeners[:i], func(o NamedListener) bool { return o.Name == l.Name })
		if twice || !listenerName.MatchString(l.Name) {
			bad("KafkaListeners", "%q stands twice, or is no name of 1 to 64 letters, digits, '-' and '_'", l.Name)
		}
		at, err := listener.Resolve(l.Address, c.door("kafka").Anywhere)
		if errors.Is(err, listener.ErrExposed) {
			bad("KafkaListeners", "%s: %v, and has %s: protect it as the Kafka listener, or set Insecure (--insecure)", l.Name, err,
				c.lacks(c.listenerNamed("kafka")))
		} else if err != nil {
			bad("KafkaListeners", "%s: %v", l.Name, err)
		} else {
			dialable(fmt.Sprintf("KafkaListeners[%s].Advertised", l.Name), cmp.Or(l.Advertised, at))
		}
	}
}

// open opens the named listeners, whose addresses the node registers.
func (all *namedListeners) open(config Config) error {
	for _, c := range config.KafkaListeners {
		d := config.door("kafka")
		d.Name, d.Given, d.Address = "Kafka "+c.Name, nil, c.Address
		l, err := d.Open()
		if err != nil {
			return err
		}
		n := &namedListener{name: c.Name, listener: l, server: newDoor(l)}
		n.server.advertised = cmp.Or(c.Advertised, n.server.listens)
		*all = append(*all, n)
	}
	return nil
}

// advertised is "name=host:port,…", as the metadata stores it.
func (all namedListeners) advertised() string {
	var pairs []string
	for _, n := range all {
		pairs = append(pairs, n.name+"="+n.server.advertised)
	}
	slices.Sort(pairs)
	return strings.Join(pairs, ",")
}

// KafkaListenerAddr is the advertised "host:port" of a named listener, or empty if there is no such listener.
func (m *Member) KafkaListenerAddr(name string) string {
	for _, n := range m.named {
		if n.name == name {
			return n.server.address()
		}
	}
	return ""
}

func (all namedListeners) close() (err error) {
	for _, n := range all {
		if n.served {
			n.server.drain()
		} else {
			listener.Close(n.listener)
		}
	}
	for _, n := range all {
		if n.served {
			err = errors.Join(err, n.server.close())
		}
	}
	return err
}
