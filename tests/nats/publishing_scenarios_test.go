//go:build integration

package nats

import (
	"fmt"
	"strings"
	"time"
)

var publishingScenarios = map[string]func(*script){
	"atomic": atomicBatches, "conditions": atomicConditions, "large": largeBatches, "fast": fastBatches, "gaps": fastGaps,
	"counter": counters, "first": firstSequence, "transform": transforms, "republish": republishing, "once": schedulesOnce,
	"repeat": schedulesRepeated, "invalid": invalidSchedules, "settings": invalidSettings, "deleted": deletedTotals,
	"ended": schedulesEnded,
}

const commit = "Nats-Batch-Commit: 1"

func atomicBatches(s *script) {
	s.configure("CREATE", `"max_msgs":100`)
	s.atomic("a", 1, "§.a", "disabled")
	s.configure("UPDATE", `"allow_atomic":true`)
	s.atomic("a", 1, "§.a", "1")
	s.atomic("b", 1, "§.b", "of another batch")
	s.ask("§.plain", "between")
	s.atomic("a", 2, "§.b", "2", "Nats-Required-Api-Level: 2")
	s.contents()
	s.atomic("a", 3, "§.a", "3", commit)
	s.atomic("b", 2, "§.b", "", "Nats-Batch-Commit: eob")
	s.atomic("a", 4, "§.a", "after its commit", commit)
	s.atomic("single", 1, "§.a", "alone", commit)
	s.atomic("gap", 1, "§.a", "1")
	s.atomic("gap", 3, "§.a", "3", commit)
	s.atomic("empty", 1, "§.a", "", "Nats-Batch-Commit: eob")
	s.atomic("odd", 1, "§.a", "", "Nats-Batch-Commit: yes")
	s.atomic("new", 1, "§.a", "", "Nats-Required-Api-Level: 99")
	s.atomic(strings.Repeat("i", 65), 1, "§.a", "")
	s.ask("§.a", "", "Nats-Batch-Id: unnumbered")
	s.contents()
}

func atomicConditions(s *script) {
	s.configure("CREATE", `"allow_atomic":true,"allow_rollup_hdrs":true,"discard":"new","max_msgs":6`)
	s.ask("§.a", "first", "Nats-Msg-Id: first")
	for i, headers := range [][2]string{
		{"Nats-Expected-Last-Sequence: 7", "A: b"}, {"A: b", "Nats-Expected-Last-Sequence: 2"}, {"A: b", "Nats-Msg-Id: first"},
		{"Nats-Msg-Id: twice", "Nats-Msg-Id: twice"}, {"Nats-Expected-Last-Msg-Id: first", "A: b"}, {"Nats-TTL: 5s", "A: b"},
		{"A: b", "Nats-Expected-Last-Subject-Sequence: 1"}, {"A: b", "Nats-Rollup: sub"}, {"A: b", "Nats-Rollup: all"},
		{"Nats-Expected-Last-Sequence: 1", "Nats-Msg-Id: twice"}, {"Nats-Expected-Last-Subject-Sequence: 1", "A: b"},
		{"Nats-Expected-Last-Subject-Sequence: 3", "A: b"}, {"A: b", "Over: the limit"},
	} {
		s.atomic(fmt.Sprint(i), 1, "§.a", "1", headers[0])
		s.atomic(fmt.Sprint(i), 2, "§.a", "2", headers[1], commit)
	}
	s.contents()
}

func largeBatches(s *script) {
	s.configure("CREATE", `"allow_atomic":true`)
	for _, n := range []int{1001, 1000} {
		for i := 1; i < n; i++ {
			s.ok(s.conn.PublishMsg(s.message("§.a", strings.Repeat("x", 5000), "Nats-Batch-Id: b", fmt.Sprint("Nats-Batch-Sequence: ", i))))
		}
		s.atomic("b", n, "§.a", "last", commit)
	}
	for _, sequence := range []uint64{1, 500, 999, 1000, 1001} {
		s.stored(sequence)
	}
}

func fastBatches(s *script) {
	s.configure("CREATE", `"max_msgs":100`)
	s.fast("a.2.fail.1.0", 1, "disabled")
	s.configure("UPDATE", `"allow_batched":true`)
	s.fast("a.2.fail.1.0", 1, "1")
	s.fast("a.2.fail.2.1", 1, "2", "Nats-Msg-Id: two")
	s.fast("a.2.fail.3.1", 0, "duplicate", "Nats-Msg-Id: two")
	s.fast("a.2.fail.3.4", 1, "")
	s.fast("a.2.fail.4.1", 1, "4")
	s.fast("a.2.fail.5.2", 1, "5")
	s.fast("a.2.fail.6.1", 1, "after its commit")
	s.fast("b.9.ok.1.0", 1, "1")
	s.fast("b.9.ok.2.3", 1, "")
	s.fast("c.9.ok.1.2", 1, "alone")
	s.fast("d.9.fail.1.2", 1, "duplicate", "Nats-Msg-Id: two")
	controls := []string{"e.9.maybe.1.0", "e.9.ok.2.0", "e.9.ok.1.1", "e.9.ok.1.7", "e.9.ok.1.4", strings.Repeat("i", 65) + ".9.ok.1.0"}
	for _, control := range controls {
		s.fast(control, 1, "invalid")
	}
	s.contents()
}

func fastGaps(s *script) {
	s.configure("CREATE", `"allow_batched":true`)
	s.fast("a.9.fail.1.0", 1, "1")
	s.fast("a.9.fail.3.1", 2, "after a gap")
	s.fast("b.9.ok.1.0", 1, "1")
	s.fast("b.9.ok.3.1", 1, "after a gap")
	s.fast("b.9.ok.4.1", 1, "rejected", "Nats-Expected-Last-Sequence: 99")
	s.fast("b.9.ok.5.1", 1, "invalid", "Nats-TTL: 5s")
	s.fast("b.9.ok.6.1", 0, "6")
	s.fast("b.9.ok.6.1", 2, "again")
	s.fast("c.9.fail.1.0", 1, "1")
	s.fast("c.9.fail.2.1", 0, "rejected", "Nats-Expected-Last-Sequence: 99")
	s.fast("c.9.fail.3.1", 2, "after a rejection")
	s.contents()
}

func counters(s *script) {
	s.configure("CREATE", `"allow_msg_counter":true,"allow_atomic":true,"max_msgs_per_subject":2`)
	for _, increment := range []string{"+1", "5", "-10", "0", "99999999999999999999999999", "1.5", "one"} {
		s.ask("§.a", "", "Nats-Incr: "+increment)
	}
	s.ask("§.b", "", "Nats-Incr: 1", "Nats-Msg-Id: once")
	s.ask("§.b", "", "Nats-Incr: 1", "Nats-Msg-Id: once")
	s.ask("§.b", "")
	s.ask("§.b", "payload", "Nats-Incr: 1")
	s.ask("§.b", "", "Nats-Incr: 1", "Nats-Expected-Last-Sequence: 6")
	s.atomic("t", 1, "§.b", "", "Nats-Incr: -3")
	s.atomic("t", 2, "§.c", "", "Nats-Incr: 3")
	s.request("§.b", "", "Nats-Incr: 10", "Nats-Batch-Id: t", "Nats-Batch-Sequence: 3", commit)
	s.request("$JS.API.STREAM.PURGE.§", `{"filter":"§.c"}`)
	s.ask("§.c", "", "Nats-Incr: 1")
	s.configure("UPDATE", `"allow_msg_counter":false`)
	s.contents()
}

// deletedTotals shows that a counter goes on from the newest message that it still has.
func deletedTotals(s *script) {
	s.configure("CREATE", `"allow_msg_counter":true`)
	s.ask("§.a", "", "Nats-Incr: 1")
	s.ask("§.a", "", "Nats-Incr: 10")
	s.request("$JS.API.STREAM.MSG.DELETE.§", `{"seq":2,"no_erase":true}`)
	s.ask("§.a", "", "Nats-Incr: 100")
	s.request("$JS.API.STREAM.MSG.DELETE.§", `{"seq":3}`)
	s.ask("§.a", "", "Nats-Incr: 1000")
	s.contents()
}

func firstSequence(s *script) {
	s.configure("CREATE", `"first_seq":5000000000`)
	s.contents()
	s.ask("§.a", "1", "Nats-Expected-Last-Sequence: 4999999999")
	s.ask("§.a", "2")
	s.configure("UPDATE", `"first_seq":5000000000,"max_msgs":5`)
	s.contents()
	s.request("$JS.API.CONSUMER.CREATE.§.c", `{"stream_name":"§","config":{"durable_name":"c","ack_policy":"explicit"}}`)
	s.delivered(s.expect(s.pull("1"), "1"), 5000000000, 1, 1)
}

func transforms(s *script) {
	s.configure("CREATE", `"subject_transform":{"src":"§.*.*","dest":"to.{{partition(7,1,2)}}.{{split(2,-)}}.$1"}`)
	s.ask("§.eu.a-b", "mapped")
	s.ask("§.eu.a-b", "conditional", "Nats-Expected-Last-Subject-Sequence: 1")
	s.ask("§.us", "unchanged")
	s.configure("UPDATE", `"subject_transform":{"src":"","dest":"all.>"}`)
	s.ask("§.us", "mapped")
	s.contents()
}

func republishing(s *script) {
	sub := s.subscribe("re."+s.stream+".>", "")
	s.configure("CREATE", `"republish":{"src":"§.*","dest":"re.§.{{wildcard(1)}}"}`)
	s.ask("§.a", "1", "Own: header", "Nats-Msg-Id: one")
	s.ask("§.a", "duplicate", "Nats-Msg-Id: one")
	s.ask("§.not.matched", "2")
	s.ask("§.a", "3")
	s.heard(sub)
	s.heard(sub)
}

func schedulesOnce(s *script) {
	s.configure("CREATE", `"allow_msg_schedules":true,"allow_msg_ttl":true`)
	s.ask("§.later", "replaced", scheduleAt(time.Hour), "Nats-Schedule-Target: §.out")
	s.ask("§.later", "cancelled", scheduleAt(2*time.Hour), "Nats-Schedule-Target: §.out")
	s.ask("§.source", "sample", "Own: of the source")
	s.ask("§.now", "due", scheduleAt(-time.Hour), "Nats-Schedule-Target: §.out", "Nats-Schedule-TTL: 1h", "Own: header", "Nats-Msg-Id: i")
	s.awaitSequence(5)
	s.contents()
	s.ask("§.now", "unused", scheduleAt(time.Second), "Nats-Schedule-Target: §.out", "Nats-Schedule-Source: §.source",
		"Nats-Schedule-Rollup: sub")
	s.awaitSequence(7)
	s.ask("§.note", "no schedule", "Nats-Schedule-Next: purge", "Nats-Scheduler: §.source")
	s.ask("§.note", "cancels", "Nats-Schedule-Next: purge", "Nats-Scheduler: §.later")
	s.until("the schedules are gone", func() bool { return s.state().Msgs == 3 })
	s.contents()
	s.configure("UPDATE", `"allow_msg_ttl":true`)
}

// schedulesEnded has a plain message end a schedule. The second schedule is due later, and shows that the first would have fired.
func schedulesEnded(s *script) {
	s.configure("CREATE", `"allow_msg_schedules":true`)
	s.ask("§.job", "ended", scheduleAt(3*time.Second), "Nats-Schedule-Target: §.out")
	s.ask("§.job", "plain")
	s.ask("§.other", "fires", scheduleAt(4*time.Second), "Nats-Schedule-Target: §.out")
	s.awaitSequence(4)
	s.stored(4)
}

func schedulesRepeated(s *script) {
	s.configure("CREATE", `"allow_msg_schedules":true`)
	s.ask("§.job", "tick", "Nats-Schedule: * * * * * *", "Nats-Schedule-Time-Zone: UTC", "Nats-Schedule-Target: §.out")
	s.awaitSequence(3)
	s.stored(1)
	s.stored(2)
	s.stored(3)
	s.request("$JS.API.STREAM.DELETE.§", "")
}

func invalidSchedules(s *script) {
	s.configure("CREATE", `"max_msgs":100`)
	s.ask("§.s", "", "Nats-Schedule: @hourly", "Nats-Schedule-Target: §.out")
	s.configure("UPDATE", `"allow_msg_schedules":true`)
	for _, pattern := range []string{
		"@at soon", "@every 10ms", "@every", "* * * * *", "61 * * * * *", "0 0 0 31 2 *", "TZ=UTC", "@sometimes",
		"@yearly", "@every 1000h", "0 0 5 29 feb ?", "0 0/15 1-3 1 1 *",
	} {
		s.ask("§.s", "", "Nats-Schedule: "+pattern, "Nats-Schedule-Target: §.out")
	}
	for _, header := range []string{
		"Nats-Schedule-Time-Zone: Nowhere/City", "Nats-Schedule-TTL: soon", "Nats-Schedule-TTL: 1h", "Nats-Schedule-Rollup: all",
		"Nats-Schedule-Source: §.out", "Nats-Schedule-Source: elsewhere", "Nats-Rollup: all", "Nats-Scheduler: §.t",
		"Nats-Schedule-Next: soon",
	} {
		s.ask("§.s", "", "Nats-Schedule: @yearly", "Nats-Schedule-Target: §.out", header)
	}
	for _, target := range []string{"", "§.s", "§.*", "elsewhere"} {
		s.ask("§.s", "", "Nats-Schedule: @yearly", "Nats-Schedule-Target: "+target)
	}
	s.ask("§.s", "", "Nats-Schedule: @every 1h", "Nats-Schedule-Target: §.out", "Nats-Schedule-Time-Zone: UTC")
}

func invalidSettings(s *script) {
	for _, settings := range []string{
		`"allow_msg_counter":true,"discard":"new"`, `"allow_msg_counter":true,"allow_msg_ttl":true`,
		`"allow_msg_counter":true,"allow_msg_schedules":true`, `"allow_msg_counter":true,"retention":"interest"`,
		`"allow_msg_schedules":true,"discard":"new"`, `"allow_msg_schedules":true,"pedantic":true`,
		`"allow_atomic":true,"persist_mode":"async"`, `"subject_transform":{"src":"a..b","dest":"x"}`,
		`"subject_transform":{"src":"a.*","dest":"{{wildcard(2)}}"}`, `"subject_transform":{"src":">","dest":"x"}`,
		`"republish":{"dest":"§.again.>"}`, `"republish":{"dest":">"}`, `"republish":{"src":"a.*","dest":"b.*"}`,
	} {
		s.configure("CREATE", settings)
	}
}
