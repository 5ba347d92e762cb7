module example.com/shipping

go 1.27.0
