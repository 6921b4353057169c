package servers

import (
	"fmt"
	"net"
	"strings"
	"testing"
)

// MosquittoPacketBytes is the largest packet that Mosquitto takes.
const MosquittoPacketBytes = 100_000

// Mosquitto is an MQTT broker that queues without a limit for disconnected sessions. Its plain listener requires no
// authentication.
type Mosquitto struct {
	*Server
	Secured Secured
}

// SharedMosquitto starts it, or returns the one that runs.
func SharedMosquitto(t testing.TB) *Mosquitto {
	t.Helper()
	program, passwd := Find(t, "mosquitto"), Find(t, "mosquitto_passwd")
	return Shared("mosquitto", func() *Mosquitto {
		m := &Mosquitto{Server: New(t)}
		m.Secured = m.Secure(t)
		_, tlsPort, _ := net.SplitHostPort(m.Secured.Address)
		m.Run(t, passwd, "-c", "-b", "passwords", m.Secured.User, m.Secured.Password)
		running := func() bool { return strings.Contains(m.Output(), " running") }
		m.Start(t, running, program, "-c", m.Write(t, "mosquitto.conf", fmt.Sprintf(`per_listener_settings true
max_queued_messages 0
max_packet_size %d
set_tcp_nodelay true
listener %s 127.0.0.1
allow_anonymous true
listener %s 127.0.0.1
certfile server.pem
keyfile server.key
password_file passwords
`, MosquittoPacketBytes, m.Port, tlsPort)))
		return m
	})
}
