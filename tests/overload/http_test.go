//go:build integration && linux

package overload

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"
)

// largestBody is 16 records, just within the 16 MiB of a body.
var largestBody = sync.OnceValue(func() []byte {
	var body []byte
	for i := range 16 {
		body = fmt.Appendf(body, `{"partition":%d,"value":"%s"}`+"\n", i%sink.partitions, filler[:recordBytes])
	}
	return body
})

var httpProtocol = protocol{
	name:  "http",
	greet: func(v *visitor) error { return v.askHTTP("/api/v1/topics/"+orders.name, nil, discard) },
	// Half of the readers read records, and half a query's rows.
	read: func(v *visitor) error {
		untilError := func(body io.Reader) error { return cmp.Or(discard(body), io.EOF) }
		if v.number%2 == 0 {
			return v.askHTTP("/api/v1/topics/"+backlog.name+"/records?follow", nil, untilError)
		}
		return v.askHTTP("/query-stream", []byte(scanQuery+";"), untilError)
	},
	largest: func(v *visitor) error {
		return v.askHTTP("/api/v1/topics/"+sink.name+"/records", largestBody(), discard)
	},
	largestBytes: 16 * recordBytes,
	expensive: map[string]request{
		"sort": func(v *visitor) error { return v.askHTTP("/query-stream", []byte(sortQuery+";"), readSorted) },
		// A search has no time-out: the client leaves after a while, and that must stop it.
		"regular-expression": func(v *visitor) error {
			search := url.Values{"progress": {"true"}, "filter": {fmt.Sprintf("value.text matches %q", slowPattern)}}
			ctx, leave := context.WithCancel(v.ctx)
			defer leave()
			impatient := &visitor{ctx: ctx, node: v.node, name: v.name, source: v.source}
			return impatient.askHTTP("/api/v1/topics/"+backlog.name+"/records?"+search.Encode(), nil, func(body io.Reader) error {
				line, err := bufio.NewReader(body).ReadBytes('\n')
				if err == nil && !bytes.Contains(line, []byte(`"progress"`)) {
					return fmt.Errorf("a search begins with %s", line)
				}
				pause(ctx, 2*time.Second)
				return err
			})
		},
	},
}

func discard(body io.Reader) error {
	_, err := io.Copy(io.Discard, body)
	return err
}

// readSorted expects a header and every row of the backlog, or an error in their place.
func readSorted(body io.Reader) error {
	lines, count := bufio.NewScanner(body), 0
	for ; lines.Scan(); count++ {
		if bytes.Contains(lines.Bytes(), []byte(`"error_code"`)) {
			return sqlErrorOverHTTP(lines.Bytes())
		}
	}
	if lines.Err() == nil && count <= backlog.records {
		return fmt.Errorf("a sort has %d lines", count)
	}
	return lines.Err()
}

func sqlErrorOverHTTP(text []byte) error {
	var e struct {
		SQLState string
		Code     int `json:"error_code"`
	}
	if json.Unmarshal(text, &e) == nil && (isLimitState(e.SQLState) || isLimitStatus(e.Code/100)) {
		return fmt.Errorf("%w: %s", errRefused, text)
	}
	return errors.New(string(text))
}

func isLimitStatus(code int) bool {
	return slices.Contains([]int{
		http.StatusRequestTimeout, http.StatusRequestEntityTooLarge, http.StatusTooManyRequests, http.StatusServiceUnavailable,
	}, code)
}

// askHTTP makes one request on a new connection: a POST if it has a body. read gets the body of a response with status 200.
func (v *visitor) askHTTP(path string, body []byte, read func(io.Reader) error) error {
	conn, err := v.dial(v.node.HTTP())
	if err != nil {
		return err
	}
	head := fmt.Sprintf("GET %s HTTP/1.1\r\n", path)
	if body != nil {
		head = fmt.Sprintf("POST %s HTTP/1.1\r\nContent-Type: application/x-ndjson\r\nContent-Length: %d\r\n", path, len(body))
	}
	message := net.Buffers{fmt.Appendf(nil, "%sHost: %s\r\nUser-Agent: %s\r\n\r\n", head, v.node.HTTP(), v.name), body}
	_, _ = message.WriteTo(conn) // a node may respond and close before it has read the body
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return err
	}
	if response.StatusCode == http.StatusOK {
		return read(response.Body)
	}
	text, _ := io.ReadAll(response.Body) // the status decides
	cutOff := v.sendsOnly > 0 && bytes.Contains(text, []byte("the body has not arrived"))
	headTimedOut := string(text) == "400 Bad Request" // from net/http, when a flood keeps it from reading the rest in time
	if cutOff || headTimedOut || isLimitStatus(response.StatusCode) {
		return fmt.Errorf("%w: %s: %s", errRefused, response.Status, text)
	}
	return sqlErrorOverHTTP(text)
}
