// Command wordcount counts the words in the first SIZE bytes of FILE and prints the result as JSON.
package main

import (
	"bufio"
	"encoding/json"
	"io"
	"log"
	"os"
	"strconv"
)

type summary struct {
	Words    int    `json:"words"`
	Distinct int    `json:"distinct"`
	Top      string `json:"top"`
}

func count(text io.Reader) (summary, error) {
	var result summary
	counts := map[string]int{}
	scanner := bufio.NewScanner(text)
	scanner.Split(bufio.ScanWords)
	for scanner.Scan() {
		word := scanner.Text()
		result.Words++
		counts[word]++
		if counts[word] > counts[result.Top] {
			result.Top = word
		}
	}
	result.Distinct = len(counts)
	return result, scanner.Err()
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	log.SetFlags(0)
	if len(os.Args) != 3 {
		log.Fatal("usage: wordcount SIZE FILE")
	}
	size, err := strconv.ParseUint(os.Args[1], 10, 63)
	check(err)
	file, err := os.Open(os.Args[2])
	check(err)
	defer file.Close()
	result, err := count(io.LimitReader(file, int64(size)))
	check(err)
	check(json.NewEncoder(os.Stdout).Encode(result))
}
