package transform_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/transform"
)

// Goal: a chain reports the transforms that merge or split rows, and not the usual harmless ones. Method: several versions and a
// tombstone of each of some keys go through it, and their results show whether each key still has one identity of its own.
func TestRekeyedRows(t *testing.T) {
	const notTombstone, ofTopic = " ; if=RecordIsTombstone ; negate=true", " ; if=TopicNameMatches ; if.pattern=t"
	for line, want := range map[string]bool{
		"MaskField ; fields=n":                                                    false,
		"ReplaceField$Key ; renames=id:number":                                    false,
		"ReplaceField$Key ; exclude=former" + ofTopic:                             false,
		"HoistField$Key ; field=k || Flatten$Key":                                 false,
		"Cast$Key ; spec=id:string":                                               false,
		"MaskPattern$Key ; hash.key=k":                                            false,
		"RegexRouter ; regex=t ; replacement=u" + ofTopic:                         false,
		"ByLogicalTableRouter ; topic.regex=t ; topic.replacement=u":              false,
		"ReplaceField$Key ; exclude=id,owner,former":                              true,
		"ExtractField$Key ; field=owner":                                          true,
		"MaskField$Key ; fields=id":                                               true,
		"MaskPattern$Key":                                                         true,
		"Cast$Key ; spec=id:int8":                                                 true,
		"InsertField$Key ; timestamp.field=at":                                    true,
		"HoistField$Key ; field=k" + notTombstone:                                 true,
		"ValueToKey ; fields=n":                                                   true,
		"ValueToKey ; fields=missing":                                             true,
		"ValueToKey ; fields=n || ExtractField$Key ; field=n" + notTombstone:      true,
		"InsertField$Key ; static.field=shop ; static.value=x ; topic.field=from": false,
		"InsertField$Key ; static.field=owner ; static.value=x":                   true,
		"ToLogicalTopicRouter ; topic.regex=t ; topic.replacement=u":              false,
		"TimestampRouter":                                                         true,
		"RegexRouter ; regex=t ; replacement=u" + notTombstone:                    true,
	} {
		chain, isReported, isWrong := chainOf(t, line), false, false
		owners, identities := map[string]int{}, map[int]string{}
		for row := range 4 {
			key := data.Object{
				{Name: "id", Value: int64(row / 2 * 256)}, {Name: "owner", Value: fmt.Sprintf("u%d@example.org", row%2)}, {Name: "former"},
			}
			for day, value := range []any{data.Object{{Name: "n", Value: int64(1)}}, data.Object{{Name: "n", Value: int64(2)}}, nil} {
				r := connect.Record{Topic: "t", Key: data.Value{Tree: key}, Value: data.Value{Tree: value}, Time: time.Unix(int64(day)*86400, 0)}
				r.Place.Topic = r.Topic
				if _, err := chain.Apply(&r); err != nil {
					t.Fatalf("%s: %v", line, err)
				}
				identity := r.Topic + " " + string(data.AppendJSON(nil, r.Key))
				owner, isTaken := owners[identity]
				isWrong = isWrong || isTaken && owner != row || day > 0 && identities[row] != identity
				owners[identity], identities[row], isReported = row, identity, isReported || chain.Rekeyed()
			}
		}
		if isReported != want || isWrong != want {
			t.Errorf("%s: reported %t, wrong %t", line, isReported, isWrong)
		}
	}
}

// Goal: a record without a key may get one, unless that tells no rows apart, or the record has an identity that its key does not show.
// Nor may a plain record keep a key that its tombstone would lose.
func TestKeysOfPlainRecords(t *testing.T) {
	const usual = "ValueToKey ; fields=id || ExtractField$Key ; field=id"
	row := data.Object{{Name: "id", Value: int64(7)}}
	document := data.Value{Tree: data.Object{{Name: "_id", Value: "7"}}}
	update := data.Object{{Name: "before", Value: row}, {Name: "after", Value: row}, {Name: "op", Value: "u"}}
	for _, c := range []struct {
		line string
		r    connect.Record
		want bool
	}{
		{usual, connect.Record{Value: data.Value{Tree: row}}, false},
		{"ValueToKey ; fields=id", connect.Record{Key: data.Value{Tree: row}, Value: data.Value{Tree: row}}, false},
		{"ValueToKey ; fields=missing", connect.Record{Value: data.Value{Tree: row}}, true},
		{"ValueToKey ; fields=id || MaskField$Key ; fields=id", connect.Record{Value: data.Value{Tree: row}}, true},
		{usual, connect.Record{StoredKey: []byte("read as null"), Value: data.Value{Tree: row}}, true},
		{"ExtractNewDocumentState", connect.Record{Key: document, Value: data.Value{Tree: row}}, true},
		{"Unwrap || " + usual, connect.Record{Value: data.Value{Tree: update}}, true},
	} {
		chain := chainOf(t, c.line)
		if _, err := chain.Apply(&c.r); err != nil || chain.Rekeyed() != c.want {
			t.Errorf("%s of %v: %t, %v", c.line, c.r.Value.Tree, chain.Rekeyed(), err)
		}
	}
	if (*transform.Chain)(nil).Rekeyed() {
		t.Error("an empty chain changes keys")
	}
}

// Goal: a change of a field that identifies rows counts like one of the key, also under another name.
func TestIdentifyingFieldsOfValue(t *testing.T) {
	const hash = "MaskPattern ; hash.key=k"
	for _, c := range []struct {
		line, id     string
		hasKey, want bool
	}{
		{"MaskPattern", "email", false, true},
		{"MaskPattern", "n", true, false},
		{"Cast ; spec=n:string", "n", true, false},
		{"ReplaceField ; renames=email:mail", "mail", true, false},
		{"MaskPattern || ReplaceField ; renames=email:mail", "mail", true, true},
		{"MaskPattern || ReplaceField ; renames=n:id", "id", true, false},
		{"MaskPattern", "EMAIL", false, true},
		{"HoistField ; field=user || MaskPattern", "user.email", false, true},
		{"HoistField ; field=user || MaskPattern", "user.n", false, false},
		{"ReplaceField ; exclude=n || InsertField ; static.field=n ; static.value=1", "n", false, true},
		{hash, "email", false, false},
		{hash + " || HoistField$Key ; field=k", "email", true, true},
		{hash + " || MaskPattern$Key ; hash.key=other", "email", true, true},
		{hash + " || ReplaceField ; renames=email:mail", "mail", true, true},
		{"MaskPattern$Key ; hash.key=k", "email", true, true},
		{hash, "email", true, true},
		{hash + " || MaskPattern$Key ; hash.key=k", "email", true, false},
	} {
		r := connect.Record{Value: data.Value{Tree: data.Object{{Name: "email", Value: "ann@example.org"}, {Name: "n", Value: int64(7)}}}}
		if c.hasKey {
			r.Key = data.Text("ann@example.org")
		}
		chain := chainOf(t, c.line)
		chain.IdentifyBy(true, []string{c.id})
		if _, err := chain.Apply(&r); err != nil || chain.Rekeyed() != c.want {
			t.Errorf("%+v: %t, %v", c, chain.Rekeyed(), err)
		}
	}
	chain := chainOf(t, "MaskPattern")
	chain.IdentifyBy(true, []string{"email"})
	if _, err := chain.Apply(&connect.Record{Value: data.Bytes([]byte(`{"email":"ann@example.org"}`))}); err != nil || !chain.Rekeyed() {
		t.Errorf("JSON that its converter leaves as bytes: %t, %v", chain.Rekeyed(), err)
	}
}

// Goal: a hash is judged by the identifying field alone, in all records of a captured row, whatever else its key has.
func TestHashesOfCapturedRows(t *testing.T) {
	const hash, hashKey = " || MaskPattern ; hash.key=k", " || MaskPattern$Key ; hash.key=k"
	row := data.Object{{Name: "email", Value: "ann@example.org"}, {Name: "id", Value: int64(7)}, {Name: "login", Value: "ann@example.org"}}
	key := data.Object{row[0], row[1], {Name: "shard", Value: "s"}}
	for _, c := range []struct {
		line, id string
		want     bool
	}{
		{"Unwrap" + hash, "id", false},
		{"Unwrap" + hash + hashKey, "email", false},
		{"Unwrap" + hash + " || InsertField$Key ; static.field=shop ; static.value=x", "id", false},
		{"Unwrap" + hash + " ; fields=email", "email", true},
		{"Unwrap" + hash + " || HoistField$Key ; field=k", "email", true},
	} {
		chain, isReported := chainOf(t, c.line), false
		chain.IdentifyBy(true, []string{c.id})
		for op, side := range map[string]int{"c": 1, "d": 0} {
			envelope := data.Object{{Name: "before"}, {Name: "after"}, {Name: "source", Value: data.Object{}}, {Name: "op", Value: op}}
			envelope[side].Value = row
			if _, err := chain.Apply(&connect.Record{Key: data.Value{Tree: key}, Value: data.Value{Tree: envelope}}); err != nil {
				t.Fatal(err)
			}
			isReported = isReported || chain.Rekeyed()
		}
		if isReported != c.want {
			t.Errorf("%+v: reported %t", c, isReported)
		}
	}
}

// Goal: a source warns of rekeyed changes unless that is accepted, or they are an outbox's. A sink leaves all that to its runner.
func TestRekeyedChangesInSource(t *testing.T) {
	row := data.Object{
		{Name: "id", Value: int64(7)}, {Name: "aggregatetype", Value: "a"}, {Name: "aggregateid", Value: "b"}, {Name: "payload", Value: "c"},
	}
	insert := data.Object{{Name: "before"}, {Name: "after", Value: row}, {Name: "source", Value: data.Object{}}, {Name: "op", Value: "c"}}
	for _, c := range []struct {
		line, setting, readFrom string
		isRekeyed, warns        bool
	}{
		{"Unwrap || ValueToKey ; fields=aggregateid", "", "", true, true},
		{"Unwrap || ValueToKey ; fields=aggregateid", "accept", "", false, false},
		{"Unwrap || ValueToKey ; fields=aggregateid", "", "t", true, false},
		{"Unwrap ; route.by.field=aggregatetype", "", "", false, false},
		{"Unwrap ; route.by.field=aggregatetype", "", "t", true, false},
		{"Unwrap || ValueToKey ; fields=id || ExtractField$Key ; field=id", "", "", false, false},
		{"ExtractNewDocumentState", "", "", false, false},
		{"EventRouter", "", "", true, false},
	} {
		settings := settingsOf(c.line)
		settings[transform.RekeyedKey] = c.setting
		chain, problems := transform.NewChain(settings, transform.BuiltIn())
		r := connect.Record{Topic: "t", Key: data.Value{Tree: row[:1]}, Value: data.Value{Tree: insert}}
		r.Place.Topic = c.readFrom
		_, err := chain.Apply(&r)
		if warnings := chain.TakeWarnings(); problems != nil || err != nil || chain.Rekeyed() != c.isRekeyed || (len(warnings) > 0) != c.warns {
			t.Errorf("%+v: %t, %q, %v, %v", c, chain.Rekeyed(), warnings, problems, err)
		}
	}
}

// BenchmarkIdentity measures what Rekeyed adds to three steps.
func BenchmarkIdentity(b *testing.B) {
	row := data.Object{{Name: "id", Value: int64(7)}, {Name: "name", Value: "Ann"}, {Name: "city", Value: "Oslo"}}
	for name, fields := range map[string][]string{"append": nil, "key": {}, "field": {"id"}} {
		b.Run(name, func(b *testing.B) {
			line := "MaskField ; fields=name || ReplaceField ; renames=city:town || InsertField ; static.field=a ; static.value=b"
			chain, _ := transform.NewChain(settingsOf(line), transform.BuiltIn())
			chain.IdentifyBy(fields != nil, fields)
			in := connect.Record{Topic: "t", Key: data.Value{Tree: row[:1]}, Value: data.Value{Tree: row}}
			for b.Loop() {
				r := in
				if keep, err := chain.Apply(&r); !keep || chain.Rekeyed() {
					b.Fatal(err)
				}
			}
		})
	}
}
