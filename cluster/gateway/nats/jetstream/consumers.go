package jetstream

import "github.com/millstream-io/millstream/proto/nats"

// consumers serves what is asked of consumers.
type consumers struct{ s *Service }

func newConsumers(s *Service) *consumers { return &consumers{s: s} }

// api answers a request; op is what follows "CONSUMER." in its subject. It has a goroutine of its own, and may block.
func (*consumers) api(op string, r *request) { r.fail(unknownAPI("CONSUMER." + op)) }

// next, ack and flow get a message on the reader of its connection, and report whether it is the service's business.
func (*consumers) next(*session, *nats.Message) bool { return false }
func (*consumers) ack(*session, *nats.Message) bool  { return false }
func (*consumers) flow(*session, *nats.Message) bool { return false }

// flush is called by the reader at the end of a read, before each request of the API, and when the connection ends.
func (*consumers) flush(*session) {}

func (*consumers) close() {}
