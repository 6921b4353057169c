package servers

import "testing"

// StartApicurio starts Apicurio Registry without schemas and without authentication. It returns the URL of its API for Confluent's
// clients.
func StartApicurio(t testing.TB) string {
	t.Helper()
	program := Find(t, "apicurio")
	s := New(t)
	s.Start(t, nil, program, "-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-Djava.io.tmpdir="+s.Dir,
		"-Dquarkus.http.host=127.0.0.1", "-Dquarkus.http.port="+s.Port, "-Dregistry.auth.enabled=false", "-Dregistry.enable.sentry=false")
	return "http://" + s.Address + "/apis/ccompat/v6"
}
