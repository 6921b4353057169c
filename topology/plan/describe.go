package plan

import "time"

// GraphJSON is a graph without code, as JSON writes it.
type GraphJSON struct {
	Version     int  `json:"version"` // JSONVersion; 0: of a build that wrote too little for Compare
	ExactlyOnce bool `json:"exactlyOnce"`

	App          string            `json:"app"`
	DeadLetter   string            `json:"deadLetterTopic"`
	Subs         []SubJSON         `json:"subtopologies"`
	Repartitions []RepartitionJSON `json:"repartitions"`
	Globals      []GlobalJSON      `json:"globalTables,omitempty"`
}

// SubJSON is one sub-topology.
type SubJSON struct {
	ID            int         `json:"id"`
	Nodes         []NodeJSON  `json:"nodes"`
	Stores        []StoreJSON `json:"stores"`
	CoPartitioned [][]string  `json:"coPartitioned"` // topics
}

// NodeJSON is one node. Next is the IDs of those who receive what it emits.
type NodeJSON struct {
	ID       int      `json:"id"`
	Name     string   `json:"name"`
	Label    string   `json:"label,omitempty"`
	Kind     string   `json:"kind"`
	Place    string   `json:"place"` // file.go:line
	Topic    string   `json:"topic,omitempty"`
	Internal bool     `json:"internal,omitempty"`
	Dynamic  bool     `json:"dynamic,omitempty"`
	Stores   []string `json:"stores,omitempty"`
	Globals  []string `json:"globalTables,omitempty"`
	Bounds   string   `json:"bounds,omitempty"`
	Next     []int    `json:"next"`

	FromLatest bool `json:"fromLatest,omitempty"` // a source that begins behind the newest record
}

// StoreJSON is one store. Durations are in milliseconds.
type StoreJSON struct {
	Name  string    `json:"name"`
	Form  string    `json:"form,omitempty"`  // Store.Form
	FedBy TopicList `json:"fedBy,omitempty"` // Sub.Feeds

	Kind        string `json:"kind"`
	KeyFormat   string `json:"keyFormat,omitempty"`
	ValueFormat string `json:"valueFormat,omitempty"`
	InMemory    bool   `json:"inMemory"`
	Changelog   string `json:"changelog"`
	HistoryMs   int64  `json:"historyMs,omitempty"` // of a versioned store
	RetentionMs int64  `json:"retentionMs,omitempty"`
	WindowMs    int64  `json:"windowMs,omitempty"`
	AdvanceMs   int64  `json:"advanceMs,omitempty"`
	Calendar    string `json:"calendar,omitempty"` // "days in Europe/Berlin": the windows differ in size
	Sliding     bool   `json:"sliding,omitempty"`
	GapMs       int64  `json:"gapMs,omitempty"` // of sessions
}

// RepartitionJSON is one repartition topic, with the IDs of its nodes.
type RepartitionJSON struct {
	Topic      string `json:"topic"`
	Sink       int    `json:"sink"`
	Source     int    `json:"source"`
	Partitions int    `json:"partitions,omitempty"`
}

func describe(g *Graph) GraphJSON {
	out := GraphJSON{App: g.App, DeadLetter: g.DeadLetter, Subs: []SubJSON{}, Repartitions: []RepartitionJSON{}}
	out.Version, out.ExactlyOnce = JSONVersion, g.ExactlyOnce
	for _, sub := range g.Subs {
		out.Subs = append(out.Subs, describeSub(sub))
	}
	out.Globals = describeGlobals(g)
	for _, r := range g.Repartitions {
		out.Repartitions = append(out.Repartitions,
			RepartitionJSON{Topic: r.Topic, Sink: r.Sink.ID, Source: r.Source.ID, Partitions: r.Partitions})
	}
	return out
}

func describeSub(sub *Sub) SubJSON {
	out := SubJSON{ID: sub.ID, Stores: []StoreJSON{}, CoPartitioned: [][]string{}}
	for _, n := range sub.Nodes {
		node := NodeJSON{
			ID: n.ID, Name: n.Name, Label: n.Label, Kind: n.Kind, Place: n.Place(), Topic: n.Topic, Internal: n.Internal,
			Dynamic: n.Dynamic, Stores: storeNames(n.Stores), Next: []int{}, FromLatest: n.Start == StartLatest,
		}
		if n.Bounds != nil {
			node.Bounds = n.Bounds.String()
		}
		if len(n.Globals) > 0 {
			node.Globals = storeNames(n.Globals)
		}
		for _, next := range n.Next {
			node.Next = append(node.Next, next.ID)
		}
		out.Nodes = append(out.Nodes, node)
	}
	ms := func(d time.Duration) int64 { return d.Milliseconds() }
	for _, s := range sub.Stores {
		out.Stores = append(out.Stores, StoreJSON{
			Name: s.Name, Kind: s.Kind.String(), KeyFormat: s.KeyFormat, ValueFormat: s.ValueFormat, InMemory: s.InMemory, Changelog: s.Changelog,
			Calendar: s.Windows.Calendar(), Sliding: s.Windows.Slides(), GapMs: ms(s.Gap),
			HistoryMs: ms(s.History), RetentionMs: ms(s.Retention), WindowMs: ms(s.Window), AdvanceMs: ms(s.Advance),
		})
	}
	for i, s := range sub.Stores {
		out.Stores[i].Form, out.Stores[i].FedBy = s.Form(), topicList(sub.Feeds(s))
	}
	for _, group := range sub.CoPartitioned {
		var topics []string
		for _, n := range group {
			topics = append(topics, n.Topic)
		}
		out.CoPartitioned = append(out.CoPartitioned, topics)
	}
	return out
}
