package main

import (
	"cmp"
	"regexp"
	"strings"
)

// nexmarkQuery is a query of the Nexmark suite, in RisingWave's spelling where that has one.
type nexmarkQuery struct {
	name, text string
	flink      string // if it differs in more than the window functions
	key        string // of a result that Flink updates, separated by commas
	clock      bool   // its result depends on the wall clock
}

// notInFlink marks q6, since Flink has no OVER on an input with updates.
const notInFlink = "-"

// nexmarkStreams has the columns of each topic but date_time and extra, which all have.
var nexmarkStreams = map[string]string{
	"person": "id BIGINT, name VARCHAR, email_address VARCHAR, credit_card VARCHAR, city VARCHAR, state VARCHAR",
	"auction": "id BIGINT, item_name VARCHAR, description VARCHAR, initial_bid BIGINT, reserve BIGINT, expires TIMESTAMP(3), " +
		"seller BIGINT, category BIGINT",
	"bid": "auction BIGINT, bidder BIGINT, price BIGINT, channel VARCHAR, url VARCHAR",
}

const (
	timeColumns = ", date_time TIMESTAMP(3), extra VARCHAR, WATERMARK FOR date_time AS date_time - INTERVAL '4' SECOND"
	validBids   = " FROM auction a, bid b WHERE a.id = b.auction AND b.date_time BETWEEN a.date_time AND a.expires "
	day         = "to_char(date_time, 'YYYY-MM-DD')"
	minute      = "to_char(date_time, 'HH24:MI')"
	hotCounts   = `(SELECT auction, count(*) AS num, window_start AS starttime
		FROM HOP(bid, date_time, INTERVAL '2' SECOND, INTERVAL '10' SECOND) GROUP BY auction, window_start, window_end)`
)

// byPrice counts in total, and in three ranges of the price.
func byPrice(argument, name string) string {
	count := "count(" + argument + ")"
	return count + " AS total_" + name + ", " + count + " FILTER (WHERE price < 10000) AS rank1_" + name + ", " +
		count + " FILTER (WHERE price >= 10000 AND price < 1000000) AS rank2_" + name + ", " +
		count + " FILTER (WHERE price >= 1000000) AS rank3_" + name
}

var statistics = byPrice("*", "bids") + ", " + byPrice("DISTINCT bidder", "bidders") + ", " + byPrice("DISTINCT auction", "auctions")

var nexmarkQueries = []nexmarkQuery{
	{name: "q0", text: "SELECT auction, bidder, price, date_time, extra FROM bid"},
	{name: "q1", text: "SELECT auction, bidder, 0.908 * price AS price, date_time, extra FROM bid"},
	{name: "q2", text: "SELECT auction, price FROM bid WHERE mod(auction, 123) = 0"},
	{name: "q3", text: `SELECT p.name, p.city, p.state, a.id FROM auction a JOIN person p ON a.seller = p.id
		WHERE a.category = 10 AND (p.state = 'OR' OR p.state = 'ID' OR p.state = 'CA')`},
	{name: "q4", key: "category", text: `SELECT category, avg(highest) AS average
		FROM (SELECT max(b.price) AS highest, a.category` + validBids + `GROUP BY a.id, a.category) q GROUP BY category`},
	{name: "q5", key: "auction,starttime", text: `SELECT c.auction, c.num, c.starttime FROM ` + hotCounts + ` c
		JOIN (SELECT max(num) AS most, starttime FROM ` + hotCounts + ` h GROUP BY starttime) m
		ON c.starttime = m.starttime AND c.num >= m.most`},
	{name: "q6", flink: notInFlink, text: `SELECT seller,
		avg(price) OVER (PARTITION BY seller ORDER BY date_time, id ROWS BETWEEN 10 PRECEDING AND CURRENT ROW) AS average
		FROM (SELECT a.id, a.seller, b.price, b.date_time,
			row_number() OVER (PARTITION BY a.id, a.seller ORDER BY b.price DESC, b.date_time) AS place` + validBids + `) q WHERE place <= 1`},
	{name: "q7", text: `SELECT b.auction, b.price, b.bidder, b.date_time, b.extra FROM bid b
		JOIN (SELECT max(price) AS highest, window_end AS endtime FROM TUMBLE(bid, date_time, INTERVAL '10' SECOND)
			GROUP BY window_start, window_end) w ON b.price = w.highest
		WHERE b.date_time BETWEEN w.endtime - INTERVAL '10' SECOND AND w.endtime`},
	{name: "q8", text: `SELECT p.id, p.name, p.starttime
		FROM (SELECT id, name, window_start AS starttime, window_end AS endtime FROM TUMBLE(person, date_time, INTERVAL '10' SECOND)
			GROUP BY id, name, window_start, window_end) p
		JOIN (SELECT seller, window_start AS starttime, window_end AS endtime FROM TUMBLE(auction, date_time, INTERVAL '10' SECOND)
			GROUP BY seller, window_start, window_end) a ON p.id = a.seller AND p.starttime = a.starttime AND p.endtime = a.endtime`},
	{name: "q9", key: "id", text: `SELECT id, item_name, description, initial_bid, reserve, date_time, expires, seller, category, extra,
		bidder, price, bid_time FROM (SELECT a.*, b.bidder, b.price, b.date_time AS bid_time,
			row_number() OVER (PARTITION BY a.id ORDER BY b.price DESC, b.date_time, b.bidder) AS place` + validBids + `) q WHERE place <= 1`},
	{name: "q10", text: "SELECT auction, bidder, price, date_time, extra, " + day + " AS bid_day, " + minute + " AS bid_minute FROM bid"},
	{name: "q11", text: `SELECT bidder, count(*) AS bids, window_start, window_end
		FROM TABLE(SESSION(TABLE bid PARTITION BY bidder, DESCRIPTOR(date_time), INTERVAL '10' SECOND))
		GROUP BY bidder, window_start, window_end`},
	{name: "q12", clock: true, text: `WITH timed AS (SELECT bidder, proctime() AS arrived FROM bid)
		SELECT bidder, count(*) AS bids, window_start, window_end FROM TUMBLE(timed, arrived, INTERVAL '10' SECOND)
		GROUP BY bidder, window_start, window_end`},
	{name: "q13", text: `SELECT b.auction, b.bidder, b.price, b.date_time, s.label
		FROM bid b JOIN side_input FOR SYSTEM_TIME AS OF proctime() s ON mod(b.auction, 10000) = s.id`,
		// Flink's Kafka connector has no look-up.
		flink: "SELECT b.auction, b.bidder, b.price, b.date_time, s.label FROM bid b JOIN side_input s ON mod(b.auction, 10000) = s.id"},
	{name: "q14", text: `SELECT auction, bidder, 0.908 * price AS price,
		CASE WHEN extract(HOUR FROM date_time) BETWEEN 8 AND 18 THEN 'dayTime'
			WHEN extract(HOUR FROM date_time) <= 6 OR extract(HOUR FROM date_time) >= 20 THEN 'nightTime' ELSE 'otherTime' END AS time_type,
		date_time, extra, char_length(extra) - char_length(replace(extra, 'c', '')) AS c_count
		FROM bid WHERE 0.908 * price > 1000000 AND 0.908 * price < 50000000`},
	{name: "q15", key: "bid_day", text: "SELECT " + day + " AS bid_day, " + statistics + " FROM bid GROUP BY " + day},
	{name: "q16", key: "channel,bid_day", text: "SELECT channel, " + day + " AS bid_day, max(" + minute + ") AS bid_minute, " + statistics +
		" FROM bid GROUP BY channel, " + day},
	{name: "q17", key: "auction,bid_day", text: "SELECT auction, " + day + " AS bid_day, " + byPrice("*", "bids") +
		", min(price) AS lowest, max(price) AS highest, avg(price) AS average, sum(price) AS total FROM bid GROUP BY auction, " + day},
	{name: "q18", key: "auction,bidder", text: `SELECT auction, bidder, price, channel, url, date_time, extra
		FROM (SELECT *, row_number() OVER (PARTITION BY bidder, auction ORDER BY date_time DESC) AS place FROM bid) q WHERE place <= 1`},
	{name: "q19", key: "auction,place", text: `SELECT *
		FROM (SELECT *, row_number() OVER (PARTITION BY auction ORDER BY price DESC) AS place FROM bid) q WHERE place <= 10`},
	{name: "q20", text: `SELECT auction, bidder, price, channel, url, b.date_time AS bid_time, b.extra AS bid_extra, item_name, description,
		initial_bid, reserve, a.date_time, expires, seller, category, a.extra FROM bid b JOIN auction a ON b.auction = a.id WHERE category = 10`},
	{name: "q21", text: channelIDs("(regexp_match(url, '(&|^)channel_id=([^&]*)'))[2]"),
		flink: channelIDs("regexp_extract(url, '(&|^)channel_id=([^&]*)', 2)")},
	{name: "q22", text: `SELECT auction, bidder, price, channel,
		split_part(url, '/', 4) AS dir1, split_part(url, '/', 5) AS dir2, split_part(url, '/', 6) AS dir3 FROM bid`,
		flink: `SELECT auction, bidder, price, channel,
		split_index(url, '/', 3) AS dir1, split_index(url, '/', 4) AS dir2, split_index(url, '/', 5) AS dir3 FROM bid`},
}

func channelIDs(fromURL string) string {
	return `SELECT auction, bidder, price, channel, CASE lower(channel) WHEN 'apple' THEN '0' WHEN 'google' THEN '1' WHEN 'facebook' THEN '2'
		WHEN 'baidu' THEN '3' ELSE ` + fromURL + ` END AS channel_id
		FROM bid WHERE ` + fromURL + ` IS NOT NULL OR lower(channel) IN ('apple', 'google', 'facebook', 'baidu')`
}

var windowFunction = regexp.MustCompile(`(TUMBLE|HOP)\((\w+), (\w+), ([^)]*)\)`)

// forFlink returns the query in Flink's spelling, on one line.
func (q nexmarkQuery) forFlink() string {
	text := windowFunction.ReplaceAllString(cmp.Or(q.flink, q.text), "TABLE($1(TABLE $2, DESCRIPTOR($3), $4))")
	return strings.NewReplacer(day, "date_format(date_time, 'yyyy-MM-dd')", minute, "date_format(date_time, 'HH:mm')", "\n", " ", "\t", "").
		Replace(text)
}
