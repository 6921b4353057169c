package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster"
)

// eachListener calls take for each NAME=HOST:PORT of a list. Kafka's NAME://HOST:PORT is accepted too.
func eachListener(list string, take func(name, address string) error) error {
	for _, pair := range strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' }) {
		name, address, ok := strings.Cut(strings.Replace(pair, "://", "=", 1), "=")
		if !ok {
			return fmt.Errorf("%q is not NAME=HOST:PORT", pair)
		}
		if err := take(name, address); err != nil {
			return err
		}
	}
	return nil
}

func takeListeners(c *serverConfig, list string) error {
	return eachListener(list, func(name, address string) error {
		c.member.KafkaListeners = append(c.member.KafkaListeners, cluster.NamedListener{Name: name, Address: address})
		return nil
	})
}

func takeAdvertisedListeners(c *serverConfig, list string) error {
	return eachListener(list, func(name, address string) error {
		at := slices.IndexFunc(c.member.KafkaListeners, func(l cluster.NamedListener) bool { return l.Name == name })
		if at < 0 {
			return fmt.Errorf("kafka.listeners has no listener named %q", name)
		}
		c.member.KafkaListeners[at].Advertised = address
		return nil
	})
}

func takeScrubInterval(c *serverConfig, v string) error {
	err := takeDuration(&c.member.ScrubInterval, v)
	if err == nil && c.member.ScrubInterval == 0 {
		c.member.ScrubInterval = -1 // in the Config, zero means the default
	}
	return err
}
