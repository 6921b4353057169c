package mem_test

import (
	"net"
	"testing"

	"github.com/millstream-io/millstream/actors/link/linktest"
	"github.com/millstream-io/millstream/actors/link/mem"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: the link in memory keeps the contract. Method: the suite, without faults.
func TestContract(t *testing.T) {
	linktest.Run(t, func(testing.TB) linktest.Transport {
		return linktest.Transport{
			Listen: func(_ testing.TB, id record.MemberID) (net.Listener, string) { return nil, mem.Address(id) },
			Open:   mem.New(1).Open,
		}
	})
}
