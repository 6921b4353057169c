package mqtt

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/eclipse/paho.golang/paho"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
)

func TestMain(m *testing.M) {
	code := m.Run()
	servers.StopAll()
	os.Exit(code)
}

// ends are a sink that publishes below the test's name, and the task of a source that listens there.
func ends(t *testing.T, below string) (connecttest.Writing, connect.Task) {
	url := "mqtt://" + servers.SharedMosquitto(t).Address
	in := connecttest.Task(t, Source(), connect.Config{"url": url, "client.id": t.Name(), "mqtt.topics": t.Name() + "/#", "topic": "t"})
	t.Cleanup(func() { _ = forget(context.Background(), in) })
	out := connecttest.Task(t, Sink(), connect.Config{"url": url, "client.id": t.Name() + "-out", "mqtt.topic": t.Name() + "/" + below})
	return connecttest.Write(t, Sink(), out), in
}

func numbered(from, to int) (pairs []string) {
	for i := from; i < to; i++ {
		pairs = append(pairs, fmt.Sprintf("=%04d", i))
	}
	return pairs
}

func withoutKeys(records []connect.Record) []connect.Record {
	for i := range records {
		records[i].Key.Tree = nil
	}
	return records
}

// Goal: all that is not acknowledged comes again, in order, with what was published meanwhile; far more than mosquitto's twenty
// messages may wait; a preview takes nothing; Forget ends the session.
// Method: task attempts that end at each of these points.
func TestSessionLasts(t *testing.T) {
	out, task := ends(t, "x")
	first := connecttest.Read(t, Source(), task, nil)
	preview := task
	preview.Preview = true
	look := connecttest.Read(t, Source(), preview, nil)
	out.Put(connecttest.Batch("t", 0, numbered(0, 500)...))
	connecttest.Pairs(t, withoutKeys(look.Next(2)), numbered(0, 2)...)
	connecttest.Pairs(t, withoutKeys(first.Next(300)), numbered(0, 300)...)
	first.Ack()
	first.Next(200)
	_ = first.Close()

	out.Put(connecttest.Batch("t", 0, numbered(500, 600)...))
	second := connecttest.Read(t, Source(), task, first.Positions)
	connecttest.Pairs(t, withoutKeys(second.Next(300)), numbered(300, 600)...)
	_ = second.Close()
	restored := connecttest.Read(t, Source(), task, nil)
	_ = restored.Close()
	for i, s := range []connect.Source{first.Source, second.Source, restored.Source} {
		if got := s.(connect.Warner).Warnings(); (got != nil) != (s == restored.Source) {
			t.Errorf("attempt %d: %v", i, got)
		}
	}

	if err := Source().Forget(t.Context(), task); err != nil {
		t.Fatal(err)
	}
	third := connecttest.Read(t, Source(), task, second.Positions)
	out.Put(connecttest.Batch("t", 0, "=new"))
	connecttest.Pairs(t, withoutKeys(third.Next(1)), "=new")
	if figures := third.Source.(connect.Measurer).Figures(); figures["lost_sessions"] != 1 {
		t.Fatal(figures)
	}
	if got := third.Source.(connect.Warner).Warnings(); len(got) != 1 || !strings.Contains(got[0], t.Name()+"-0") {
		t.Fatal(got)
	}
}

// Goal: a narrow window opens when appends are durable, without a saved source offset, and nothing else is acknowledged.
// Method: a window of 32, and Stored without Acked, newest first as partitions may tell it. The next task attempt gets what was
// not stored.
func TestNarrowWindow(t *testing.T) {
	out, task := ends(t, "x")
	task.Config["receive.maximum"] = "32"
	first := connecttest.Read(t, Source(), task, nil)
	out.Put(connecttest.Batch("t", 0, numbered(0, 500)...))
	for from := 0; from < 480; from += 20 {
		got := first.Next(20)
		connecttest.Pairs(t, withoutKeys(got), numbered(from, from+20)...)
		for _, r := range slices.Backward(got) {
			first.Source.(connect.Follower).Stored(r.Position, connect.Place{})
		}
	}
	first.Next(20)
	if _, err := first.Read(t.Context()); err != nil {
		t.Fatal(err)
	}
	_ = first.Close()
	connecttest.Pairs(t, withoutKeys(connecttest.Read(t, Source(), task, first.Positions).Next(20)), numbered(480, 500)...)
}

// Goal: tasks share the messages, and none is lost or doubled when there are more of them and then fewer.
// Method: one task, then two, then one that has to read both sessions.
func TestTasksComeAndGo(t *testing.T) {
	out, task := ends(t, "x")
	alone := connecttest.Read(t, Source(), task, nil)
	out.Put(connecttest.Batch("t", 0, "=first"))
	alone.Next(1)
	alone.Ack()
	_ = alone.Close()

	positions := maps.Clone(alone.Positions)
	var two [2]*connecttest.Reading
	for n := range two {
		task.Number, task.Count = n, 2
		two[n] = connecttest.Read(t, Source(), task, alone.Positions)
	}
	out.Put(connecttest.Batch("t", 0, numbered(0, 20)...))
	for n, r := range two {
		r.Next(10)
		where := fmt.Sprint(sessionPrefix, n)
		positions[where] = r.Positions[where]
		_ = r.Close()
	}
	out.Put(connecttest.Batch("t", 0, numbered(20, 40)...))
	task.Number, task.Count = 0, 1
	got := withoutKeys(connecttest.Read(t, Source(), task, positions).Next(40))
	slices.SortFunc(got, func(a, b connect.Record) int { return slices.Compare(a.Value.Tree.([]byte), b.Value.Tree.([]byte)) })
	connecttest.Pairs(t, got, numbered(0, 40)...)
}

// Goal: a source opens though the broker sends it far more than receive.maximum before the last subscription is answered.
// Method: retained messages with QoS 0, which no window holds back, for the first of two filters.
func TestManyRetained(t *testing.T) {
	_, task := ends(t, "x")
	c, err := connectOnce(t.Context(), task, temporaryID(task))
	if err != nil {
		t.Fatal(err)
	}
	defer c.close()
	const count = 50
	for i := range count {
		m := &paho.Publish{Topic: fmt.Sprint(t.Name(), "/", i), Retain: true, Payload: []byte("on")}
		if i == count-1 {
			m.QoS = 1 // its response says that the broker has all
		}
		if _, err := c.client.Publish(t.Context(), m); err != nil {
			t.Fatal(err)
		}
	}
	task.Config["mqtt.topics"], task.Config["receive.maximum"] = t.Name()+"/#,other/#", "5"
	connecttest.Read(t, Source(), task, nil).Next(count)
}

// Goal: a key is one level of the topic whatever it has, and what the broker would hang up for costs only its record.
// Method: troublesome records through the broker.
func TestRecordsStayText(t *testing.T) {
	out, task := ends(t, "${key}")
	in := connecttest.Read(t, Source(), task, nil)
	batch := connecttest.Batch("t", 0, "a/#+\x00\xff=\x00\xff", "=no key", "large="+strings.Repeat("x", servers.MosquittoPacketBytes),
		strings.Repeat("k", maxText)+"=long", "gone")
	batch[0].Headers = []record.Header{{Key: "h", Value: []byte("é\n\xff")}}
	out.Put(batch, 1, 2, 3)
	got := in.Next(2)
	connecttest.Pairs(t, got, t.Name()+"/a%2F%23%2B%00%FF=\x00\xff", t.Name()+"/gone=")
	if headers := fmt.Sprintf("%s", got[0].Headers); headers != "[{h é%0A%FF}]" {
		t.Fatal(headers)
	}
}

// Goal: Check names the setting to look at, over TLS and with authentication.
// Method: one fault at a time.
func TestCheck(t *testing.T) {
	listener := servers.SharedMosquitto(t).Secured
	for key, fault := range map[string]connect.Config{
		"": {}, "password": {"password": "wrong-one"}, "url": {"tls.ca": ""}, "mqtt.topics": {"mqtt.topics": "a/#/b"},
	} {
		c := connect.Config{
			"url": "mqtts://" + listener.Address, "tls.ca": listener.CA, "username": listener.User, "password": listener.Password,
			"mqtt.topics": "a/+/#", "topic": "t",
		}
		maps.Copy(c, fault)
		connecttest.Blames(t, Source(), c, key)
	}
	connecttest.Blames(t, Sink(), connect.Config{"url": "mqtt://" + listener.Address, "mqtt.topic": "a/#"}, "mqtt.topic")
}
