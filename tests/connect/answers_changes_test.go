//go:build integration

package connect

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/worker/report"
)

const randomIDs = 24

// typeNamed returns one of some types, which are separated by |.
func (w *randomWorld) typeNamed(names string) *typed {
	name := oneOf(w, strings.Split(names, "|")...)
	return &w.types[slices.IndexFunc(w.types, func(k typed) bool { return k.name == name })]
}

func (w *randomWorld) enumType() *typed {
	return w.typeNamed(w.either("mood", "enum('ok', 'so, so', 'bad')"))
}

// typeFamilies are the types that a column can change between.
func (w *randomWorld) typeFamilies() []string {
	if w.postgres {
		return []string{"int|bigint|numeric|numeric(30,9)", `text|citext|char(4)|varchar(5)|text COLLATE "en-US-x-icu"`,
			"timestamp|timestamptz|timestamp(0)|date"}
	}
	return []string{"int|bigint|decimal(9,3)", "varchar(12)|char(4)|varchar(12) COLLATE utf8mb4_bin", "datetime|datetime(6)"}
}

// createTables deals all types to the tables. Each also gets a column that can be a key, an enum, and one whose type can change.
func (w *randomWorld) createTables(count int) {
	keys := w.either("citext|char(4)|uuid|timestamp|timestamptz|numeric|inet|mood|text|interval|money|date|bytea|real|time",
		"varchar(12)|varchar(12) COLLATE utf8mb4_bin|char(4)|datetime(6)|decimal(9,3)|varbinary(9)|inet4|enum('ok', 'so, so', 'bad')")
	for dealt := range slices.Chunk(w.Perm(len(w.types)), len(w.types)/count+1) {
		kinds := []*typed{w.typeNamed(keys), w.enumType(), w.typeNamed(oneOf(w, w.typeFamilies()...))}
		for _, i := range dealt {
			kinds = append(kinds, &w.types[i])
		}
		r, text := &relation{name: w.newName("t")}, ""
		for i, k := range kinds {
			r.columns = append(r.columns, randomColumn{w.newName("c"), k})
			text += r.definition(i, k.name) + ", "
		}
		r.key, w.tables = w.randomKey(r), append(w.tables, r)
		if !w.define(fmt.Sprintf("CREATE TABLE %s (id int NOT NULL, n int NOT NULL, %sPRIMARY KEY (%s))", r.name, text, r.key)) {
			w.t.Fatal("the database refuses " + text)
		}
	}
}

func (r *relation) definition(column int, kind string) string {
	if column == 0 {
		kind += " NOT NULL"
	}
	return r.columns[column].name + " " + kind
}

func (w *randomWorld) randomKey(r *relation) string {
	return strings.ReplaceAll(oneOf(w, "id", "id", "id, n", "@, id", "n, @", "@"), "@", r.columns[0].name)
}

// define runs DDL, and reports whether the database has accepted it.
func (w *randomWorld) define(text string) bool {
	_, err := w.db.Try(text)
	if err == nil {
		w.t.Log(text)
	}
	return err == nil
}

func (w *randomWorld) insertion(r *relation) string {
	names := "id, n"
	for _, c := range r.columns {
		names += ", " + c.name
	}
	text := fmt.Sprintf("INSERT INTO %s (%s) VALUES (%d, %d", r.name, names, w.IntN(randomIDs), w.IntN(4))
	for i, c := range r.columns {
		if i > 0 && w.IntN(6) == 0 {
			text += ", NULL"
		} else {
			text += ", " + oneOf(w, c.kind.values...)
		}
	}
	return text + ")"
}

// changeRows runs transactions. Those that a key refuses are rolled back.
func (w *randomWorld) changeRows(transactions int) {
	for range transactions {
		text := "BEGIN; "
		for range 1 + w.IntN(2) {
			r := oneOf(w, w.tables...)
			c, id := oneOf(w, r.columns...), w.IntN(randomIDs)
			text += oneOf(w, w.insertion(r), w.insertion(r), w.insertion(r),
				fmt.Sprintf("UPDATE %s SET %s = %s WHERE id %% 8 = %d", r.name, c.name, oneOf(w, c.kind.values...), id%8),
				fmt.Sprintf("UPDATE %s SET %s = %s WHERE id = %d", r.name, r.columns[0].name, oneOf(w, r.columns[0].kind.values...), id),
				fmt.Sprintf("UPDATE %s SET id = %d, n = %d WHERE id = %d", r.name, w.IntN(randomIDs), w.IntN(4), id),
				fmt.Sprintf("DELETE FROM %s WHERE id = %d", r.name, id)) + "; "
		}
		if _, err := w.db.Try(text + "COMMIT"); err != nil {
			w.db.Rows(w.t, "ROLLBACK")
		}
	}
}

// disturbances must not cause a warning.
var disturbances = []func(*randomWorld, *relation){
	func(w *randomWorld, r *relation) {
		w.define("BEGIN; TRUNCATE " + r.name + "; " + w.insertion(r) + "; COMMIT")
	},
	func(w *randomWorld, r *relation) {
		request := report.Snapshot{Table: r.name, Truncate: w.IntN(2) == 0}
		w.t.Logf("snapshot %+v", request)
		w.snapshot(request)
	},
	func(w *randomWorld, r *relation) { w.addPartition(w.topicOf(r)) },
	func(w *randomWorld, _ *relation) { w.addPartition(oneOf(w, w.views...).inputs[0].name) },
}

func (w *randomWorld) topicOf(r *relation) string {
	return w.source["topic.prefix"] + "." + w.space + "." + r.name
}

func (w *randomWorld) addPartition(topic string) {
	topics, err := w.admin.ListTopics(w.t.Context(), topic)
	succeed(w.t, err)
	if n := len(topics[topic].Partitions); n > 0 && n < 6 {
		w.t.Logf("%s gets %d partitions", topic, n+1)
		w.growTopic(topic, n+1)
	}
}

func (w *randomWorld) kill() {
	for range w.IntN(15) {
		w.changeRows(2)
		<-time.After(20 * time.Millisecond) // the pace of the load
	}
	w.t.Log("kill")
	w.node.Kill()
	w.changeRows(10)
	w.start()
}

// alterations may cause a warning. Each gets a table and one of its columns, and reports whether it was possible.
var alterations = []func(*randomWorld, *relation, int) bool{
	(*randomWorld).addColumn, (*randomWorld).dropColumn, (*randomWorld).renameColumn, (*randomWorld).changeType, (*randomWorld).changeLabels,
	(*randomWorld).changeKey, (*randomWorld).migrateKey, (*randomWorld).swapKey,
}

// alter prefers a column that a view uses. It then writes a row, because a view notices a missing column in a record.
func (w *randomWorld) alter(how func(*randomWorld, *relation, int) bool) {
	for try := range 500 {
		r := oneOf(w, w.tables...)
		i := w.IntN(len(r.columns))
		used := slices.ContainsFunc(w.views, func(v *relation) bool { return strings.Contains(v.query, r.columns[i].name) })
		if (used || try > 250) && how(w, r, i) {
			r.altered = true
			if _, err := w.db.Try(w.insertion(r)); err != nil {
				w.db.Rows(w.t, "UPDATE "+r.name+" SET n = n + 1000 WHERE id % 2 = 0; UPDATE "+r.name+" SET n = n - 1000 WHERE n >= 1000")
			}
			return
		}
	}
}

func (w *randomWorld) addColumn(r *relation, _ int) bool {
	c := randomColumn{w.newName("c"), &w.types[w.IntN(len(w.types))]}
	ok := w.define("ALTER TABLE " + r.name + " ADD " + c.name + " " + c.kind.name + oneOf(w, "", " DEFAULT "+oneOf(w, c.kind.values...)))
	if ok {
		r.columns = append(r.columns, c)
	}
	return ok
}

func (w *randomWorld) dropColumn(r *relation, i int) bool {
	ok := i > 0 && w.define("ALTER TABLE "+r.name+" DROP "+r.columns[i].name)
	if ok {
		w.dropped, r.columns = append(w.dropped, r.columns[i].name), slices.Delete(r.columns, i, i+1)
	}
	return ok
}

// renameColumn also renames it in the queries, as PostgreSQL does in its views.
func (w *randomWorld) renameColumn(r *relation, i int) bool {
	from, to := r.columns[i].name, w.newName("c")
	r.columns[i].name, r.key = to, strings.ReplaceAll(r.key, from, to)
	for _, v := range w.views {
		v.query = strings.ReplaceAll(v.query, from, to)
	}
	return w.define("ALTER TABLE " + r.name + " RENAME COLUMN " + from + " TO " + to)
}

func (w *randomWorld) changeType(r *relation, i int) bool {
	c := &r.columns[i]
	for _, family := range w.typeFamilies() {
		if k := w.typeNamed(family); k != c.kind && slices.Contains(strings.Split(family, "|"), c.kind.name) &&
			w.define("ALTER TABLE "+r.name+w.either(" ALTER "+c.name+" TYPE "+k.name, " MODIFY "+r.definition(i, k.name))) {
			c.kind = k
			return true
		}
	}
	return false
}

// changeLabels puts a new label before others, or renames one.
func (w *randomWorld) changeLabels(r *relation, i int) bool {
	k, label := r.columns[i].kind, "'"+w.newName("l")+"'"
	if k.name != "mood" && !strings.HasPrefix(k.name, "enum") {
		return false
	}
	at := w.IntN(len(k.values))
	if !w.postgres {
		labels := slices.Insert(slices.Clone(k.values), at, label)
		r.columns[i].kind = &typed{"enum(" + strings.Join(labels, ", ") + ")", labels}
		return w.define("ALTER TABLE " + r.name + " MODIFY " + r.definition(i, r.columns[i].kind.name))
	}
	for _, other := range w.tables {
		other.altered = true
	}
	if last := k.values[len(k.values)-1]; strings.HasPrefix(last, "'l") && w.IntN(2) == 0 {
		k.values[len(k.values)-1] = label
		return w.define("ALTER TYPE mood RENAME VALUE " + last + " TO " + label)
	}
	k.values = append(k.values, label)
	return w.define("ALTER TYPE mood ADD VALUE " + label + " BEFORE " + k.values[at])
}

func (w *randomWorld) changeKey(r *relation, _ int) bool {
	key := w.randomKey(r)
	ok := key != r.key && w.define(w.dropKey(r.name)+", ADD PRIMARY KEY ("+key+")")
	if ok {
		r.key = key
	}
	return ok
}
