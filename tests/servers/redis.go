package servers

import (
	"fmt"
	"net"
	"testing"
)

// Redis is a redis-server that keeps nothing on disk. Its plain listener requires no authentication.
type Redis struct {
	*Server
	Secured Secured
}

// SharedRedis starts it, or returns the one that runs.
func SharedRedis(t testing.TB) *Redis {
	t.Helper()
	program := Find(t, "redis-server")
	return Shared("redis", func() *Redis {
		r := &Redis{Server: New(t)}
		r.Secured = r.Secure(t)
		_, tlsPort, _ := net.SplitHostPort(r.Secured.Address)
		r.Start(t, nil, program, r.Write(t, "redis.conf", fmt.Sprintf(`bind 127.0.0.1
port %s
save ""
tls-port %s
tls-cert-file server.pem
tls-key-file server.key
tls-auth-clients no
user %s on >%s ~* +@all
`, r.Port, tlsPort, r.Secured.User, r.Secured.Password)))
		return r
	})
}
