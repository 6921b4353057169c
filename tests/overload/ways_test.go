//go:build integration && linux

package overload

import (
	"math"
	"slices"
)

// request is what a visitor does. It returns when the node has served it, or with the node's error.
type request func(*visitor) error

// protocol has the requests from which every way of misbehaving is made.
type protocol struct {
	name string
	// greet connects and makes a small request.
	greet request
	// read asks for far more than a socket holds, and reads until the node ends that.
	read request
	// largest sends a request of about largestBytes, the most that the manual allows.
	largest      request
	largestBytes int64
	expensive    map[string]request
}

var protocols = []protocol{
	kafkaProtocol, natsProtocol, jetStreamProtocol, webSocketProtocol, grpcProtocol, httpProtocol, postgresProtocol, workerProtocol,
}

// force is the size of crowds.
type force struct {
	readers   int   // that stall
	bytes     int64 // of the largest requests together
	senders   int   // the most clients that share those bytes
	expensive int   // clients for each kind of expensive request
}

// alone is the force of a crowd that has the nodes to itself. It asks for more than a node's memory.
func (s setup) alone() force {
	scale := int(s.limit / (512 * mib))
	return force{readers: 24 * scale, bytes: s.limit / 4 * 5, senders: mostConnections, expensive: 8 * scale}
}

// amongOthers is the force of each crowd when all protocols misbehave at once.
func (s setup) amongOthers() force {
	f := s.alone()
	return force{readers: f.readers / 3, bytes: f.bytes / 8, senders: f.senders, expensive: f.expensive / 8}
}

const mostConnections = 1000

// allLogged is a force of which the log can name every client: a listener logs 20 in a minute, and up to nine crowds share one.
var allLogged = force{readers: 2, bytes: math.MaxInt32, senders: 2}

func (f force) sendersOf(p protocol) int { return min(f.senders, int(f.bytes/p.largestBytes)+1) }

// way is a way of misbehaving.
type way struct {
	name  string
	start func(*scene, protocol, force) []*crowd
}

var stallingWays = []way{
	{"never-reads", func(s *scene, p protocol, f force) []*crowd {
		return s.startCrowd(p.name+"-never-reads", f.readers, sharedSource, habit{stalls: true}, p.read, someStalled)
	}},
	{"reads-slowly", func(s *scene, p protocol, f force) []*crowd {
		return s.startCrowd(p.name+"-reads-slowly", f.readers, sharedSource, habit{stalls: true, trickles: true}, p.read, someStalled)
	}},
	{"half-request", func(s *scene, p protocol, f force) []*crowd {
		return s.startCrowd(p.name+"-half-request", f.sendersOf(p), floodSource, habit{sendsOnly: p.largestBytes / 2}, p.largest, someStalled)
	}},
}

var ways = slices.Concat(stallingWays, []way{
	{"thousand-connections", func(s *scene, p protocol, _ force) []*crowd {
		return s.startCrowd(p.name+"-thousand", mostConnections, floodSource, habit{}, p.greet, allEndedSomeServed)
	}},
	{"largest-requests", func(s *scene, p protocol, f force) []*crowd {
		return s.startCrowd(p.name+"-largest", f.sendersOf(p), floodSource, habit{}, p.largest, allEndedSomeServed)
	}},
	{"expensive-requests", func(s *scene, p protocol, f force) (crowds []*crowd) {
		for kind, r := range p.expensive {
			crowds = append(crowds, s.startCrowd(p.name+"-"+kind, f.expensive, floodSource, habit{}, r, allEndedSomeAnswered)...)
		}
		return crowds
	}},
})
