//go:build integration

package protocol

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"unicode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// builder fills a request from the arguments of a step.
type builder struct {
	*player
	step     *step
	defaults map[string]string
	used     map[string]bool
}

func (p *player) build(s *step) kmsg.Request {
	var request kmsg.Request
	for key := range int16(kmsg.MaxKey + 1) {
		if kmsg.NameForKey(key) == s.verb {
			request = kmsg.RequestForKey(key)
		}
	}
	if request == nil {
		p.t.Fatalf("line %d: %s is not a request", s.line, s.verb)
	}
	request.SetVersion(min(request.MaxVersion(), p.versions[request.Key()]))
	m := p.member(s.member)
	b := builder{player: p, step: s, used: map[string]bool{}, defaults: map[string]string{
		"Group": "$g", "GroupID": "$g", "Groups": "$g", "GroupIDs": "$g", "ResourceName": "$g", "Topic": p.topic(s), "TopicID": p.topic(s),
		"MemberID": m.id, "MemberEpoch": "current", "Generation": "current", "ShareSessionEpoch": fmt.Sprint(m.sessionEpoch),
		"TransactionalID": "$x", "ProducerID": fmt.Sprint(p.producer.ProducerID), "ProducerEpoch": fmt.Sprint(p.producer.ProducerEpoch),
	}}
	b.fill(reflect.ValueOf(request).Elem())
	for name := range s.args {
		if unicode.IsUpper(rune(name[0])) && !b.used[name] {
			p.t.Fatalf("line %d: %s has no field %s", s.line, s.verb, name)
		}
	}
	return request
}

// fill sets the fields of a structure, and reports whether an argument named one of them.
func (b builder) fill(structure reflect.Value) (named bool) {
	for field, value := range structure.Fields() {
		text, given := b.step.args[field.Name]
		if value.Kind() == reflect.Slice && field.Type.Elem().Kind() == reflect.Struct {
			named = b.fillList(field.Name, value) || named
		} else if given {
			b.set(value, text)
			b.used[field.Name], named = true, true
		} else if text, ok := b.defaults[field.Name]; ok {
			b.set(value, text)
		}
	}
	return named
}

func (b builder) fillList(name string, list reflect.Value) (named bool) {
	element := reflect.New(list.Type().Elem())
	element.Interface().(interface{ Default() }).Default()
	count, named := map[string]int{"none": 0, "one": 1, "two": 2}[b.step.args[name]]
	b.used[name] = b.used[name] || named
	if b.fill(element.Elem()) {
		count, named = max(count, 1), true
	}
	if named {
		list.Set(reflect.MakeSlice(list.Type(), count, count))
		for i := range count {
			list.Index(i).Set(element.Elem())
		}
	}
	return named
}

func (b builder) set(value reflect.Value, text string) {
	switch {
	case text == "null":
		value.SetZero()
	case value.Kind() == reflect.Pointer:
		value.Set(reflect.New(value.Type().Elem()))
		b.set(value.Elem(), text)
	case value.Kind() == reflect.String:
		value.SetString(b.expand(text))
	case value.Kind() == reflect.Bool:
		value.SetBool(text == "true")
	case value.Kind() == reflect.Array:
		id, ok := b.topicIDs[text]
		if !ok {
			id = [16]byte{0: 7, 15: 7}
		}
		value.Set(reflect.ValueOf(id))
	case value.Type() == reflect.TypeFor[[]byte]():
		value.SetBytes(b.embedded(text))
	case value.Kind() == reflect.Slice:
		items := split(text)
		value.Set(reflect.MakeSlice(value.Type(), len(items), len(items)))
		for i, item := range items {
			b.set(value.Index(i), item)
		}
	default:
		m := b.member(b.step.member)
		if epoch, ok := map[string]int32{"current": m.epoch, "previous": m.previousEpoch, "future": m.epoch + 100}[text]; ok {
			text = fmt.Sprint(epoch)
		}
		value.SetInt(b.number(text))
	}
}

// embedded encodes the classic consumer protocol: "owns:0,1" is a subscription, and "gets:0,1" an assignment with userdata=.
func (b builder) embedded(text string) []byte {
	topic := b.topic(b.step)
	switch kind, list, _ := strings.Cut(text, ":"); kind {
	case "owns":
		s := kmsg.ConsumerMemberMetadata{Version: 3, Topics: []string{topic}, Generation: b.member(b.step.member).epoch}
		if list != "" {
			s.OwnedPartitions = []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: topic, Partitions: b.numbers(list)}}
		}
		return s.AppendTo(nil)
	case "gets":
		a := kmsg.ConsumerMemberAssignment{
			Version: 3, Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: topic, Partitions: b.numbers(list)}},
			UserData: []byte(b.step.args["userdata"]),
		}
		return a.AppendTo(nil)
	}
	return []byte(text)
}

func split(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
}

func (p *player) number(text string) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	p.must(err)
	return n
}

func (p *player) numbers(list string) (numbers []int32) {
	for _, text := range split(list) {
		numbers = append(numbers, int32(p.number(text)))
	}
	return numbers
}
