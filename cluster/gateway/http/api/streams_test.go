//go:build node || integration

package api_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/tests/integration"
)

func (d testNode) jetStream(options ...nats.Option) jetstream.JetStream {
	d.t.Helper()
	conn, err := nats.Connect(d.NATSAddr(), append(options, nats.Timeout(limit))...)
	check(d.t, err)
	d.t.Cleanup(conn.Close)
	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(limit))
	check(d.t, err)
	return js
}

// succeeds checks a call whose result the test does not need.
func (d testNode) succeeds(_ any, err error) {
	d.t.Helper()
	check(d.t, err)
}

// Goal: a stream looks as it does to NATS clients. Method: nats.go makes it, and reports its state before and after a purge.
func TestAdminStreams(t *testing.T) {
	t.Parallel()
	d := open(t, cluster.Config{NATS: loopback})
	js := d.jetStream()
	d.want(201, "", "POST topics", `{"name":"plain"}`)
	s, err := js.CreateStream(d.ctx, jetstream.StreamConfig{Name: "ORDERS", Subjects: []string{"orders.>"}, Description: "all", MaxMsgs: 9})
	check(t, err)
	agrees := func() {
		info, err := s.Info(d.ctx)
		check(t, err)
		is := info.State
		d.want(200, fmt.Sprintf(`"messages":%d,"bytes":%d,"subject_count":%d,"consumers":%d,"first_sequence":%d,"last_sequence":%d`,
			is.Msgs, is.Bytes, is.NumSubjects, is.Consumers, is.FirstSeq, is.LastSeq), "GET streams", "")
	}
	agrees()
	for _, region := range []string{"eu", "us", "eu", "eu"} {
		d.succeeds(js.Publish(d.ctx, "orders."+region, []byte(region)))
	}
	consumer, err := s.CreateConsumer(d.ctx, jetstream.ConsumerConfig{Durable: "ship", FilterSubject: "orders.eu", AckWait: limit})
	check(t, err)
	d.succeeds(consumer.Next())
	d.succeeds(s.CreateConsumer(d.ctx, jetstream.ConsumerConfig{Name: "peek", InactiveThreshold: limit, MemoryStorage: true}))
	agrees()
	d.want(200, `"total":1`, "GET streams", "")
	d.want(404, "no NATS subjects", "GET streams/plain", "")
	const path = "streams/ORDERS"
	d.want(200, `"description":"all","retention":"limits","replicas":1,"max_age_ms":0,"max_messages":9`, "GET "+path, "")
	d.want(200, `"name":"ship","filters":["orders.eu"],"durable":true,"push":false,"backlog":2,"in_flight":1`, "GET "+path+"/consumers", "")
	d.want(200, `"name":"peek","filters":[],"durable":false`, "GET "+path+"/consumers", "")
	d.want(200, `[{"subject":"orders.eu","messages":3},{"subject":"orders.us","messages":1}]`, "GET "+path+"/subjects", "")
	d.want(200, `"more":1`, "GET "+path+"/messages?pattern=*.eu&from=2&limit=1", "")
	d.want(400, "", "POST "+path+"/purge", `{"pattern":"orders..eu"}`)
	d.want(200, `"purged":2`, "POST "+path+"/purge", `{"pattern":"orders.eu","keep":1}`)
	d.want(200, `[{"subject":"orders.eu","sequence":4`, "GET "+path+"/messages?from=3", "")
	d.want(200, `"messages":[]`, "GET "+path+"/messages?from=5", "")
	agrees()
}

// Goal: HTTP and NATS clients read each other's keys. Method: nats.go, with values that take several reads for one page.
func TestAdminKeyValueBuckets(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	d := open(t, cluster.Config{NATS: loopback})
	kv, err := d.jetStream().CreateKeyValue(d.ctx, jetstream.KeyValueConfig{Bucket: "flags", History: 2, MaxValueSize: 900_000})
	check(t, err)
	const path = "buckets/kv/flags/"
	d.want(200, `"keys":[]`, "GET "+path+"keys", "")
	for _, value := range []string{"one", "two", "three"} {
		d.succeeds(kv.PutString(d.ctx, "a/b.c", value))
	}
	for i := range 8 {
		d.succeeds(kv.Put(d.ctx, fmt.Sprint("large.", 7-i), bytes.Repeat([]byte{0xff}, 900_000)))
	}
	check(t, errors.Join(kv.Delete(d.ctx, "large.0"), kv.Purge(d.ctx, "large.1")))
	d.want(200, `"kind":"kv","bucket":"flags"`, "GET buckets", "")
	d.want(200, `"streams":[]`, "GET streams", "")
	page := d.want(200, `[{"key":"a/b.c","revision":3`, "GET "+path+"keys", "")
	if strings.Count(page, `"bytes":900000,"preview":null`) != 6 || strings.Count(page, `"deleted":true`) != 2 {
		t.Errorf("the keys are %s", page)
	}
	d.want(200, `[{"key":"large.7"`, "GET "+path+"keys?pattern=large.*&offset=7", "")
	d.want(200, `"history":[{"key":"a/b.c","revision":2`, "GET "+path+"entry?key=a/b.c", "")
	d.want(404, "", "GET "+path+"entry?key=none", "")
	d.want(400, "valid key", "DELETE "+path+"entry?key=large.*", "")
	d.want(400, "valid key", "PUT "+path+"entry?key=a:b", "x")
	d.want(413, "", "PUT "+path+"entry?key=a", strings.Repeat("x", 900_001))
	d.want(412, "revision 3", "PUT "+path+"entry?key=a/b.c&revision=2", "stale")
	for query, value := range map[string]string{"a/b.c&revision=3": "four", "new&revision=0": ""} {
		d.want(200, "", "PUT "+path+"entry?key="+query, value)
		key, _, _ := strings.Cut(query, "&")
		if entry, err := kv.Get(d.ctx, key); err != nil || string(entry.Value()) != value {
			t.Errorf("%s: %v, %v", key, entry, err)
		}
		d.want(200, `"deleted":false`, "GET "+path+"keys?pattern="+key, "")
		d.want(200, "", "DELETE "+path+"entry?key="+key, "")
		if _, err := kv.Get(d.ctx, key); !errors.Is(err, jetstream.ErrKeyNotFound) {
			t.Errorf("%s after its deletion: %v", key, err)
		}
	}
}

// Goal: a download is the whole object, or fails. Method: objects of nats.go; then one loses a chunk, and another's is replaced.
func TestAdminObjectBuckets(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	d := open(t, cluster.Config{NATS: loopback})
	js := d.jetStream()
	store, err := js.CreateObjectStore(d.ctx, jetstream.ObjectStoreConfig{Bucket: "files"})
	check(t, err)
	const path = "buckets/object/files/"
	infos := map[string]*jetstream.ObjectInfo{}
	for name, size := range map[string]int{"large": 9 << 20, "small": 3, "empty": 0, "ü/\"a\r\nb\".html": 1} {
		content := make([]byte, size)
		d.succeeds(rand.Read(content))
		infos[name], err = store.PutBytes(d.ctx, name, content)
		check(t, err)
		response := d.send("GET "+path+"content?name="+url.QueryEscape(name), "")
		got, err := io.ReadAll(response.Body)
		how, saved, _ := mime.ParseMediaType(response.Header.Get("Content-Disposition"))
		if err != nil || !bytes.Equal(got, content) || how != "attachment" || saved["filename"] != name {
			t.Errorf("%q: %d bytes, %v, %v", name, len(got), response.Header, err)
		}
	}
	d.succeeds(store.AddLink(d.ctx, "alias", infos["large"]))
	check(t, store.Delete(d.ctx, "empty"))
	d.want(200, `"name":"large","description":"","bytes":9437184,"digest":"`+infos["large"].Digest, "GET "+path+"objects?contains=arg", "")
	d.want(200, `"link":{"bucket":"files","name":"large"}}],"total":5`, "GET "+path+"objects?limit=1", "")
	d.want(400, "is a link", "GET "+path+"content?name=alias", "")
	d.want(404, "", "GET "+path+"content?name=empty", "")

	d.succeeds(js.Publish(d.ctx, "$O.files.C."+infos["small"].NUID, []byte("bad")))
	for name, keep := range map[string]uint32{"small": 1, "large": infos["large"].Chunks - 1} {
		d.want(200, `"purged":1`, "POST streams/OBJ_files/purge", fmt.Sprintf(`{"pattern":"$O.files.C.%s","keep":%d}`, infos[name].NUID, keep))
		if got, err := io.ReadAll(d.send("GET "+path+"content?name="+name, "").Body); err == nil {
			t.Errorf("the damaged object %s is downloaded with %d bytes", name, len(got))
		}
	}
}

// Goal: a list says what it leaves out of a large bucket, and a pattern still finds that. Method: five keys more than are listed.
func TestAdminLargeBucket(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	d := open(t, cluster.Config{NATS: loopback})
	d.succeeds(d.jetStream().CreateKeyValue(d.ctx, jetstream.KeyValueConfig{Bucket: "users"}))
	d.want(200, "", "POST topics/KV_users/records", numbered(100_005, `{"key":"user.%06d","value":"x"}`), lines)
	d.want(200, `[{"key":"user.100004"`, "GET buckets/kv/users/keys?pattern=*.100004", "")
	began := time.Now()
	d.want(200, `"total":100000,"unlisted":5`, "GET buckets/kv/users/keys?limit=50", "")
	t.Logf("a page took %s", time.Since(began))
}
