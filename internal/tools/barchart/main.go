// Barchart draws the README's chart of failover times. It reads docs/performance.md, the only place that has the results of
// the benchmarks, from standard input, and prints SVG.
package main

import (
	"cmp"
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
)

// header is the first line of the table with the results.
const header = "| load balancer | settings | median | maximum |"

// Sizes in pixels.
const (
	rowHeight  = 30
	margins    = 76 // above and below the bars
	longestBar = 380
)

//go:embed chart.svg.tmpl
var layout string

type bar struct {
	Name, Settings string
	Seconds        float64
	Y, Width       int
}

func main() {
	if err := draw(os.Stdout, os.Stdin); err != nil {
		fmt.Fprintln(os.Stderr, "barchart:", err)
		os.Exit(1)
	}
}

func draw(w io.Writer, r io.Reader) error {
	page, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	rows, err := readTable(string(page))
	if err != nil {
		return err
	}
	bars := fastest(rows)
	chart := map[string]any{"Bars": bars, "Height": len(bars)*rowHeight + margins}
	return template.Must(template.New("chart").Parse(layout)).Execute(w, chart)
}

// readTable returns at least one row.
func readTable(page string) (rows []bar, err error) {
	_, table, _ := strings.Cut(page, header+"\n")
	table, _, _ = strings.Cut(table, "\n\n")
	for _, line := range strings.Split(table, "\n")[1:] { // after the line of dashes
		cells := strings.Split(strings.Trim(line, "| "), " | ")
		if len(cells) != 4 {
			return nil, fmt.Errorf("the row %q must have four cells", line)
		}
		median, err := strconv.ParseFloat(cells[2], 64)
		if err != nil || median <= 0 {
			return nil, fmt.Errorf("the median in the row %q must be a positive number of seconds", line)
		}
		rows = append(rows, bar{Name: cells[0], Settings: cells[1], Seconds: median})
	}
	if len(rows) == 0 {
		return nil, fmt.Errorf("the page has no table that begins with %q", header)
	}
	return rows, nil
}

// fastest returns the best row of each load balancer, laid out on a linear scale.
func fastest(rows []bar) (bars []bar) {
	slices.SortStableFunc(rows, func(x, y bar) int { return cmp.Compare(x.Seconds, y.Seconds) })
	for _, row := range rows {
		if !slices.ContainsFunc(bars, func(b bar) bool { return b.Name == row.Name }) {
			bars = append(bars, row)
		}
	}
	slowest := bars[len(bars)-1].Seconds
	for i := range bars {
		bars[i].Y, bars[i].Width = i*rowHeight, int(bars[i].Seconds/slowest*longestBar)
	}
	return bars
}
