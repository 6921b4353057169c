package nats

// Message is what PUB and HPUB carry, and MSG and HMSG deliver. Header is the whole block, from "NATS/1.0" to the empty line, or
// nil.
type Message struct {
	Subject, Reply  []byte
	Header, Payload []byte
}
