module example.com/documents

go 1.27.0
