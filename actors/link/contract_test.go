package link_test

import (
	"net"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/actors/link"
	"github.com/millstream-io/millstream/actors/link/linktest"
	"github.com/millstream-io/millstream/proto/record"
)

type opener func(link.Options) (link.Link, error)

// carriers are the two ways of a lane over TCP.
var carriers = []struct {
	name string
	open opener
}{{"framed", link.Open}, {"grpc", link.OpenGRPC}}

func overBoth(t *testing.T, test func(*testing.T, opener)) {
	for _, c := range carriers {
		t.Run(c.name, func(t *testing.T) { test(t, c.open) })
	}
}

// mixed opens one node without framing.
func mixed(old record.MemberID) opener {
	return func(o link.Options) (link.Link, error) {
		if o.Member == old {
			return link.OpenGRPC(o)
		}
		return link.Open(o)
	}
}

func listen(t testing.TB) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func groundOf(open opener) linktest.Transport {
	return linktest.Transport{Open: open, Listen: func(t testing.TB, _ record.MemberID) (net.Listener, string) {
		l := listen(t)
		return l, l.Addr().String()
	}}
}

// Goal: the link keeps the contract with framed lanes and with gRPC. Method: the suite, over TCP on the loopback interface.
func TestContract(t *testing.T) {
	overBoth(t, func(t *testing.T, open opener) {
		linktest.Run(t, func(testing.TB) linktest.Transport { return groundOf(open) })
	})
}

// Goal: the contract holds between a node that offers framing and one that does not. Method: the suite.
func TestContractMixed(t *testing.T) {
	linktest.Run(t, func(testing.TB) linktest.Transport { return groundOf(mixed(2)) })
}

// Goal: framed lanes keep the contract under TLS, where they write and read in another way. Method: the suite, with a secret for
// the tests that do not choose their own.
func TestContractWithTLS(t *testing.T) {
	linktest.Run(t, func(t testing.TB) linktest.Transport {
		return groundOf(func(o link.Options) (link.Link, error) {
			if !strings.HasSuffix(t.Name(), "/secrets") {
				o.Secret = []byte(formerSecret)
			}
			return link.Open(o)
		})
	})
}
