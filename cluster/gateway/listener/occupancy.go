package listener

// Occupancy is the use of a listener's slots at one moment.
type Occupancy struct {
	Used, Limit int
	Client      string // that has the most: "User:name", or an Origin.Network
	Held        int    // by that client
}

func (l *limiter) occupancy() Occupancy {
	l.mu.Lock()
	defer l.mu.Unlock()
	o := Occupancy{Used: l.admitted, Limit: l.Connections}
	for client, conns := range l.clients {
		if conns.Len() > o.Held {
			o.Client, o.Held = client, conns.Len()
		}
	}
	return o
}
