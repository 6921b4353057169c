package ksql_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	client "github.com/millstream-io/millstream/cluster/client/ksql"
)

// Goal: a client of HTTP/2 without TLS that accepts JSON gets its acknowledgements as one array. Method: a good row and a bad one.
func TestInsertsAsArray(t *testing.T) {
	s, transport := script(t, time.Minute), &http.Transport{Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	defer transport.CloseIdleConnections()
	body := strings.NewReader(`{"target":"s"}` + "\n" + `{"a":1}` + "\n" + `{"a":"refused"}`)
	r, err := http.NewRequest(http.MethodPost, "http://"+s.addr+"/inserts-stream", body)
	s.check(err)
	r.Header.Set("Accept", "application/json")
	response, err := transport.RoundTrip(r)
	s.check(err)
	defer func() { _ = response.Body.Close() }()
	var acks []struct{ Status string }
	if s.check(json.NewDecoder(response.Body).Decode(&acks)); fmt.Sprint(acks) != "[{ok} {error}]" {
		t.Errorf("got %v", acks)
	}
}

// Goal: results about connectors have the fields that ksqlDB's clients read, and our client reads them. Method: each statement.
func TestConnectorEntities(t *testing.T) {
	s := script(t, time.Minute)
	c := client.New(s.addr, client.Options{})
	defer c.Close()
	for text, want := range map[string]string{
		"CREATE SINK CONNECTOR c WITH ('a' = 'b')": `"connector_info" "info":{"name":"c"`,
		"DROP CONNECTOR c":                         `"drop_connector" "connectorName":"c"`,
		"SHOW CONNECTORS":                          `"connector_list" "connectors":[{"name":"c","type":"sink","className":"k"`,
		"DESCRIBE CONNECTOR c":                     `"connector_description" "connectorClass":"k" "sources":[] "topics":["t"]`,
	} {
		all, err := c.Execute(t.Context(), text, nil)
		s.check(err)
		got, err := json.Marshal(all)
		s.check(err)
		for part := range strings.FieldsSeq(want) {
			if !strings.Contains(string(got), part) {
				t.Errorf("%s: %s is not in %s", text, part, got)
			}
		}
	}
}
